from pylib import *
try: import celery; from celery.contrib.testing.worker import start_worker
except ImportError as error: missing(error)
url = f'redis://{HOST}:{PORT}'
app = celery.Celery(ID, broker=url, backend=url)
app.conf.update(task_default_queue=ID, result_backend_transport_options={'global_keyprefix': ID}, worker_hijack_root_logger=False)
@app.task
def add(a, b): return a + b
@app.task
def total(numbers): return sum(numbers)
@app.task(bind=True, max_retries=3)
def flaky(self):
    if self.request.retries < 2: raise self.retry(countdown=0.1)
    return 'done'
def body():
    with start_worker(app, pool='threads', concurrency=2, perform_ping_check=False, loglevel='CRITICAL'):
        assert add.delay(2, 3).get(timeout=60) == 5
        assert celery.chain(add.s(1, 2), add.s(4))().get(timeout=60) == 7
        assert celery.chord([add.s(i, 1) for i in range(5)])(total.s()).get(timeout=60) == 15
        assert add.apply_async((1, 1), countdown=0.5).get(timeout=60) == 2
        assert flaky.delay().get(timeout=60) == 'done'
program('Celery (broker and results, chain, chord, countdown, retry)', body)
