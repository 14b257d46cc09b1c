import os, sys, uuid
try: from pymemcache.client.base import Client; from pymemcache import serde
except ImportError as error: print(f'skipped: {error}'); sys.exit(0)
c = Client(('127.0.0.1', int(os.environ['PORT'])), serde=serde.pickle_serde, key_prefix=uuid.uuid4().hex)
# Writes are sent with noreply unless a call says otherwise.
c.set('o', {'a': [1, 2]}, expire=600); assert c.get('o') == {'a': [1, 2]}
assert c.add('o', 1, noreply=False) is False and c.replace('none', 1, noreply=False) is False
c.set_many({f'k{i}': i for i in range(200)}); assert c.get_many([f'k{i}' for i in range(300)]) == {f'k{i}': i for i in range(200)}
assert c.incr('k9', 1) == 10 and c.decr('k9', 11) == 0 and c.get('k9') == 0
c.set('t', 'mid'); c.append('t', b'>'); c.prepend('t', b'<'); value, cas = c.gets('t'); assert value == '<mid>'
assert c.cas('t', 'new', cas) is True and c.cas('t', 'newer', cas) is False
assert c.touch('t', -1, noreply=False) and c.get('t') is None and c.delete('o', noreply=False)
assert c.stats()[b'curr_items'] >= 200
print('ok pymemcache (serializer, noreply, many keys, counters, cas, stats)')
