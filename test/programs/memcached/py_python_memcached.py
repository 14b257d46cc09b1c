import os, sys, uuid
try: import memcache
except ImportError as error: print(f'skipped: {error}'); sys.exit(0)
c = memcache.Client([f"127.0.0.1:{os.environ['PORT']}"], cache_cas=True, socket_timeout=60); k = uuid.uuid4().hex
assert c.set(k, ['pickled'] * 1000, time=600, min_compress_len=10) and c.get(k) == ['pickled'] * 1000
assert c.set_multi({'a': 1, 'b': 'two'}, key_prefix=k) == [] and c.get_multi(['a', 'b', 'c'], key_prefix=k) == {'a': 1, 'b': 'two'}
assert c.incr(k + 'a', 41) == 42 and c.gets(k + 'a') == 42 and c.cas(k + 'a', 7) and not c.cas(k + 'a', 8)
assert c.delete_multi(['a', 'b'], key_prefix=k) and c.get(k + 'a') is None
assert int(c.get_stats()[0][1]['get_hits']) > 0
print('ok python-memcached (pickle, compression, many keys, cas, stats)')
