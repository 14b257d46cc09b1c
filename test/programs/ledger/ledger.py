# The part of the ledger's programs that Celery, RQ and arq share. test/ledger/crew.ts describes how they are run.
import functools
import json
import os
import re
import sys
import threading
import time

import redis

HOST = '127.0.0.1'
PORTS = [int(port) for port in os.environ.get('PORTS', '0').split(',')]
DAY_SECONDS = 86400
RETRY_SECONDS = 1


class FirstTryFails(Exception):
    pass


def note(event, job='-', detail=''):
    line = f"{int(time.time() * 1000)} {os.environ['WHO']} {event} {job} {' '.join(detail.split())}\n"
    with open(os.environ['LEDGER'], 'ab', buffering=0) as ledger:
        ledger.write(line.encode())


def delay_seconds():
    """Returns the time until a second after the current period, so that its delayed jobs fall due together."""
    period = int(os.environ['PERIOD'])
    return 1 + period - time.time() % period


def perform(name, fails):
    note('begun', name)
    if fails:
        raise FirstTryFails()
    note('done', name)


def is_disconnect(error):
    """Tells a closed or refused connection, and LOADING, from the other error replies."""
    # redis-py reports a connection that breaks after WATCH as a WatchError.
    return isinstance(error, redis.ConnectionError) or (
        isinstance(error, redis.WatchError) and 'ConnectionError' in str(error)
    )


def observe(owner, method, returned=None, raised=None):
    """Reports each outcome of a library's method, with its positional arguments. The outcome stays as it is."""
    original = getattr(owner, method)

    @functools.wraps(original)
    def observed(*args, **options):
        try:
            result = original(*args, **options)
        except Exception as error:
            if raised:
                raised(error, *args)
            raise
        if returned:
            returned(result, *args)
        return result

    is_bound = hasattr(original, '__self__')
    setattr(owner, method, staticmethod(observed) if is_bound else observed)


def job_name(data):
    """Returns the name of the job in these bytes, or None."""
    found = re.search(rb'job-\d+', data)
    return found and found[0].decode()


def note_receipts(pop):
    """Notes each job that redis-py reads in a reply to this blocking pop."""

    def note_receipt(reply, _client, _connection, command):
        if command == pop and reply and job_name(reply[1]):
            note('received', job_name(reply[1]))

    observe(redis.Redis, 'parse_response', returned=note_receipt)


def produce(connect):
    """Runs a thread for each port. `connect` returns the function that offers a job there."""
    reading = threading.Lock()

    def run(offer):
        while True:
            with reading:
                line = sys.stdin.readline()
            if not line:
                return
            job = json.loads(line)
            while True:
                note('offered', job['name'])
                try:
                    offer(job)
                    break
                except Exception as error:
                    note('refused', job['name'], repr(error))
                    time.sleep(RETRY_SECONDS)
            note('acknowledged', job['name'])

    threads = [threading.Thread(target=run, args=(connect(port),)) for port in PORTS]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


def main(version, seed, run_producers):
    role = sys.argv[1]
    if role == 'version':
        print(f'{version} with redis-py {redis.__version__}')
    elif role == 'seed':
        seed(os.environ['SEED'])
    else:
        run_producers()
