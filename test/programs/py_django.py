from pylib import *
try: import django, django_redis; from channels_redis.core import RedisChannelLayer
except ImportError as error: missing(error)
import asyncio
url = f'redis://{HOST}:{PORT}'
async def channels():
    here, there = (RedisChannelLayer(hosts=[url], prefix=ID) for _ in range(2))
    channel = await here.new_channel(); await here.group_add('room', channel)
    await there.group_send('room', {'type': 'news', 'n': 1}); assert await here.receive(channel) == {'type': 'news', 'n': 1}
def body():
    from django.conf import settings
    settings.configure(CACHES={'default': {'BACKEND': 'django_redis.cache.RedisCache', 'LOCATION': url, 'KEY_PREFIX': ID}}, SESSION_ENGINE='django.contrib.sessions.backends.cache')
    django.setup()
    from django.core.cache import cache; from django.contrib.sessions.backends.cache import SessionStore
    cache.set('a', {'x': [1]}, 30); assert cache.get('a') == {'x': [1]} and 0 < cache.ttl('a') <= 30
    cache.set('n', 1); assert cache.incr('n', 5) == 6 and cache.add('n', 1) is False
    cache.set_many({'k1': 1, 'k2': 2}); assert cache.get_many(['k1', 'k2']) == {'k1': 1, 'k2': 2} and cache.delete_pattern('k*') == 2
    with cache.lock('lock', timeout=60): assert not cache.lock('lock', blocking_timeout=0.1).acquire()
    session = SessionStore(); session['user'] = 7; session.save(); assert SessionStore(session.session_key)['user'] == 7
    asyncio.run(channels())
program('Django (django-redis as cache and for sessions, channels-redis)', body)
