# Celery's producers for the ledger, and the application that `celery worker` loads.
import celery
from celery.exceptions import Reject, Retry
from celery.signals import worker_ready
from kombu.transport.redis import Channel, QoS

import ledger

app = celery.Celery('ledger', broker=f'redis://{ledger.HOST}:{ledger.PORTS[0]}')


@app.task(bind=True, name='job')
def run_job(self, name, fails_once):
    try:
        ledger.perform(name, fails_once and self.request.retries == 0)
    except ledger.FirstTryFails:
        try:
            raise self.retry(countdown=ledger.RETRY_SECONDS)
        except Retry:
            ledger.note('stored', name)
            raise
        except Reject as error:
            # Celery has acknowledged the message before the task began, and could not publish the retry.
            ledger.note('dropped', name, repr(error))
            raise


@worker_ready.connect
def note_ready(**_):
    ledger.note('ready')


def note_dropped(error, _qos, message, _tag):
    """Notes a message that BRPOP has returned, and that kombu could not write to `unacked`."""
    if message.headers.get('task') == 'job':
        ledger.note('dropped', message.decode()[0][0], repr(error))


# The job that kombu's current transaction moves from `unacked` back to its queue.
restored = None


def begin_restore(_result, _channel, payload, *_):
    global restored
    restored = ledger.job_name(repr(payload).encode())


def end_restore(outcome, *_):
    global restored
    if restored and not isinstance(outcome, Exception):
        ledger.note('stored', restored)
    restored = None


ledger.note_receipts('BRPOP')
ledger.observe(QoS, 'append', raised=note_dropped)
ledger.observe(Channel, '_do_restore_message', returned=begin_restore)
ledger.observe(QoS, 'restore_by_tag', returned=end_restore, raised=end_restore)


def connect(port):
    connection = app.connection_for_write(f'redis://{ledger.HOST}:{port}')
    return lambda job: run_job.apply_async(
        (job['name'], job['failsOnce']),
        priority=3 * (job['priority'] - 1),
        countdown=ledger.delay_seconds() if job['isDelayed'] else None,
        connection=connection,
    )


def seed(name):
    run_job.apply_async((name, False), task_id=name, queue='backlog')


if __name__ == '__main__':
    ledger.main(celery.__version__, seed, lambda: ledger.produce(connect))
