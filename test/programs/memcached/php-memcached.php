<?php
if (!class_exists('Memcached')) exit("skipped: there is no extension memcached\n");
$port = (int) getenv('PORT');
foreach (['text', 'binary', 'sasl'] as $way) {
    $m = new Memcached(); $m->addServer('127.0.0.1', $port);
    $m->setOptions([Memcached::OPT_BINARY_PROTOCOL => $way !== 'text', Memcached::OPT_PREFIX_KEY => 'app:' . bin2hex(random_bytes(6)), Memcached::OPT_POLL_TIMEOUT => 60000, Memcached::OPT_CONNECT_TIMEOUT => 60000]);
    if ($way === 'sasl') $m->setSaslAuthData(getenv('CACHE_USER'), getenv('CACHE_PASSWORD'));
    assert($m->set('o', ['q' => str_repeat('long', 2000)], 600) && $m->get('o') === ['q' => str_repeat('long', 2000)]);
    assert($m->setMulti(['a' => 1, 'b' => 2.5]) && $m->getMulti(['a', 'b', 'c']) === ['a' => 1, 'b' => 2.5]);
    assert($m->increment('a', 41) === 42 && !$m->add('a', 0) && $m->touch('a', 60));
    $cas = $m->get('a', null, Memcached::GET_EXTENDED)['cas'];
    assert($m->cas($cas, 'a', 7) && !$m->cas($cas, 'a', 8) && $m->getResultCode() === Memcached::RES_DATA_EXISTS);
    assert($m->delete('a') && $m->get('a') === false && $m->getResultCode() === Memcached::RES_NOTFOUND);
}
foreach (['session.save_handler' => 'memcached', 'session.save_path' => "127.0.0.1:$port", 'session.use_cookies' => '0', 'session.cache_limiter' => '', 'memcached.sess_connect_timeout' => '60000'] as $name => $value) ini_set($name, $value);
session_id(bin2hex(random_bytes(8))); session_start(); $_SESSION['user'] = 7; session_write_close(); $_SESSION = []; session_start(); assert($_SESSION['user'] === 7); session_write_close();
echo "ok php-memcached (text, binary, SASL, sessions with their lock)\n";
