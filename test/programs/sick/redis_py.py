# Writes with redis-py in Sentinel mode and in cluster mode, with default settings. Prints what node-clients.mjs prints.
import json
import os
import threading
import time

import redis
from redis.cluster import ClusterNode, RedisCluster
from redis.sentinel import Sentinel

PAUSE_SECONDS = 0.1


def addresses(variable):
    return [('127.0.0.1', int(port)) for port in os.environ[variable].split(',')]


def write(mode, connection):
    client = f'redis-py {redis.VERSION[0]} {mode}'
    while True:
        outcome = {}
        try:
            connection.set(client, 'v')
        except Exception as error:
            outcome = {'error': repr(error)}
        os.write(1, (json.dumps({'client': client, 'atMs': time.time() * 1000, **outcome}) + '\n').encode())
        time.sleep(PAUSE_SECONDS)


sentinel = Sentinel(addresses('SENTINEL_PORTS'))
cluster = RedisCluster(startup_nodes=[ClusterNode(*address) for address in addresses('PORTS')])
threads = [
    threading.Thread(target=write, args=args)
    for args in [('Sentinel', sentinel.master_for('mymaster')), ('cluster', cluster)]
]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
