import os, sys, uuid
try: import pylibmc
except ImportError as error: print(f'skipped: {error}'); sys.exit(0)
login = {'binary': True, 'username': os.environ['CACHE_USER'], 'password': os.environ['CACHE_PASSWORD']}
for way in [{}, {'binary': True}, login]:
    c = pylibmc.Client([f"127.0.0.1:{os.environ['PORT']}"], behaviors={'cas': True, '_poll_timeout': 60000, 'connect_timeout': 60000}, **way); k = 'app:' + uuid.uuid4().hex
    assert c.set(k, {'a': 1}, time=600) and c.get(k) == {'a': 1} and not c.add(k, 1)
    assert c.set_multi({'a': 1, 'b': b'\r\n'}, key_prefix=k) == [] and c.get_multi(['a', 'b', 'c'], key_prefix=k) == {'a': 1, 'b': b'\r\n'}
    assert c.incr(k + 'a', 41) == 42 and c.touch(k, 60)
    value, cas = c.gets(k + 'a'); assert c.cas(k + 'a', 7, cas) and not c.cas(k + 'a', 8, cas)
    assert c.delete(k) and c.get(k) is None and int(c.get_stats()[0][1]['curr_items']) > 0
print('ok pylibmc (text, binary, SASL)')
