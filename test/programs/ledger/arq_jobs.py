# arq's producers for the ledger, and the settings that the program `arq` loads. arq has no priorities.
import asyncio
import contextvars
import json
import sys

import arq
from arq.connections import RedisSettings
from redis.asyncio.client import Pipeline

import ledger

# The job that the current task offers.
offered = contextvars.ContextVar('offered')


async def run_job(context, name, fails_once):
    try:
        ledger.perform(name, fails_once and context['job_try'] == 1)
    except ledger.FirstTryFails:
        raise arq.Retry(defer=ledger.RETRY_SECONDS)


async def note_ready(_context):
    ledger.note('ready')


class WorkerSettings:
    functions = [run_job]
    redis_settings = RedisSettings(ledger.HOST, ledger.PORTS[0])
    on_startup = note_ready


def on_disconnect(owner, method, report):
    """Reports each broken connection that a coroutine of the library raises. The outcome stays as it is."""
    original = getattr(owner, method)

    async def observed(*args, **options):
        try:
            return await original(*args, **options)
        except Exception as error:
            if ledger.is_disconnect(error):
                report(error)
            raise

    setattr(owner, method, observed)


on_disconnect(arq.Worker, 'main', lambda error: ledger.note('disconnected', detail=repr(error)))


async def offer(pool, job):
    offered.set(job['name'])
    while True:
        ledger.note('offered', job['name'])
        try:
            delay = ledger.delay_seconds() if job['isDelayed'] else None
            stored = await pool.enqueue_job('run_job', job['name'], job['failsOnce'], _defer_by=delay)
            break
        except Exception as error:
            ledger.note('refused', job['name'], repr(error))
            await asyncio.sleep(ledger.RETRY_SECONDS)
    # None means "this job exists already", which is no error for an application.
    ledger.note('acknowledged', job['name'], '' if stored else 'enqueue_job returned None')


async def produce():
    # enqueue_job takes a connection that breaks at its EXEC for an aborted WATCH, and raises nothing.
    on_disconnect(Pipeline, 'execute', lambda error: ledger.note('dropped', offered.get(), repr(error)))
    jobs = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(jobs), sys.stdin)
    reading = asyncio.Lock()

    async def run(port):
        pool = await arq.create_pool(RedisSettings(ledger.HOST, port))
        while True:
            async with reading:
                line = await jobs.readline()
            if not line:
                return
            await offer(pool, json.loads(line))

    await asyncio.gather(*map(run, ledger.PORTS))


async def seed(name):
    pool = await arq.create_pool(WorkerSettings.redis_settings)
    await pool.enqueue_job('run_job', name, False, _job_id=name, _defer_by=ledger.DAY_SECONDS)
    await pool.aclose()


if __name__ == '__main__':
    ledger.main(arq.VERSION, lambda name: asyncio.run(seed(name)), lambda: asyncio.run(produce()))
