# Keeps redis-py busy while nodes restart. Answers each line of input with the failures so far, once every worker has
# done some more rounds.
import itertools
import json
import os
import socket
import sys
import threading
import time

import redis

ROUNDS = 10
NAME = 'nodes.test'
HOSTS = os.environ['HOSTS'].split(',')
PORT = int(os.environ['PORT'])
failures = []
rounds = {}
resolve = socket.getaddrinfo


def resolve_with_name_for_all_nodes(host, *args, **options):
    return [found for one in (HOSTS if host == NAME else [host]) for found in resolve(one, *args, **options)]


socket.getaddrinfo = resolve_with_name_for_all_nodes


def work(key, client):
    for number in itertools.count(1):
        try:
            client.set(key, number)
            seen = [int(client.get(key)), *client.pipeline().incr(f'{key}:count').execute()]
            if seen != [number, number]:
                failures.append(f'{key}: {seen} in round {number}')
        except Exception as error:
            failures.append(f'{key}: {error!r}')
        rounds[key] = number
        time.sleep(0.01)


clients = {
    'redis-py:defaults': redis.Redis(host=NAME, port=PORT),
    # A client made from a URL never sends a command again, so only the move can spare it.
    'redis-py:resp3': redis.from_url(f'redis://{HOSTS[0]}:{PORT}', protocol=3),
}
for key, client in clients.items():
    rounds[key] = 0
    threading.Thread(target=work, args=(key, client), daemon=True).start()

for _ in sys.stdin:
    goals = {key: done + ROUNDS for key, done in list(rounds.items())}
    while not failures and any(rounds[key] < goal for key, goal in goals.items()):
        time.sleep(0.01)
    print(json.dumps(failures), flush=True)
