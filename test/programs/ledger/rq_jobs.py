# RQ's producers for the ledger, and the settings and the job that `rq worker` loads.
import datetime
import logging
import uuid

import redis
import rq

import ledger

REDIS_URL = f'redis://{ledger.HOST}:{ledger.PORTS[0]}'
# RQ's priorities are queues, which a worker asks in this order.
QUEUES = ['high', 'default', 'low']
RETRIES = 2
# RQ 1.13 schedules a retry before it saves the job, and rounds the time down to a second. With an interval of one
# second its scheduler can read the job in between, and write the old count of retries back.
RETRY_SECONDS = 5

# The job that BLPOP has returned to this process, until the process has stored or handed on the job.
held = None


def run_job(name, fails_once):
    ledger.perform(name, fails_once and rq.get_current_job().retries_left == RETRIES)


def hold(popped, *_):
    global held
    held = popped[1].decode().split('_')[0] if popped else None


def release(*_):
    hold(None)


def note_stored(*_):
    """Notes a job that is now in `rq:wip`."""
    ledger.note('stored', held)
    release()


def note_dropped(error, *_):
    if held:
        ledger.note('dropped', held, repr(error))
        release()


def note_disconnect(record):
    if 'quitting' in record.msg and record.exc_info and ledger.is_disconnect(record.exc_info[1]):
        ledger.note('disconnected', detail=repr(record.exc_info[1]))
    return True


ledger.note_receipts('BLPOP')
ledger.observe(rq.Queue, 'lpop', returned=hold)
ledger.observe(rq.Worker, 'fork_work_horse', returned=release)
ledger.observe(rq.Worker, 'prepare_job_execution', returned=note_stored)
ledger.observe(redis.Redis, 'execute_command', raised=note_dropped)
ledger.observe(redis.client.Pipeline, 'execute', raised=note_dropped)
ledger.observe(rq.Worker, 'bootstrap', returned=lambda *_: ledger.note('ready'))
logging.getLogger('rq.worker').addFilter(note_disconnect)


def connect(port):
    connection = redis.Redis(ledger.HOST, port)
    queues = [rq.Queue(name, connection=connection) for name in QUEUES]

    def offer(job):
        queue = queues[job['priority'] - 1]
        call = ('rq_jobs.run_job', job['name'], job['failsOnce'])
        options = {
            'job_id': f"{job['name']}_{uuid.uuid4().hex}",
            'retry': rq.Retry(RETRIES, RETRY_SECONDS) if job['failsOnce'] else None,
        }
        if job['isDelayed']:
            queue.enqueue_in(datetime.timedelta(seconds=ledger.delay_seconds()), *call, **options)
        else:
            queue.enqueue(*call, **options)

    return offer


def seed(name):
    queue = rq.Queue(connection=redis.Redis.from_url(REDIS_URL))
    queue.enqueue_in(datetime.timedelta(seconds=ledger.DAY_SECONDS), 'rq_jobs.run_job', name, False, job_id=name)


if __name__ == '__main__':
    ledger.main(rq.VERSION, seed, lambda: ledger.produce(connect))
