begin require 'dalli'; rescue LoadError => error then puts "skipped: #{error.message}"; exit end
require 'securerandom'
check = ->(what, is) { abort "FAILED Dalli: #{what}" unless is }
Dalli.logger.level = Logger::WARN
[{}, { username: ENV['CACHE_USER'], password: ENV['CACHE_PASSWORD'] }].each do |login|
  c = Dalli::Client.new("127.0.0.1:#{ENV['PORT']}", namespace: "app:#{SecureRandom.hex(6)}", socket_timeout: 60, **login)
  c.set('o', { a: 'long' * 5000 }, 600); check.('marshal, compression', c.get('o') == { a: 'long' * 5000 })
  check.('fetch', c.fetch('f') { 1 } == 1 && c.fetch('f') { 2 } == 1)
  c.multi { 50.times { |i| c.set("k#{i}", i) } }; check.('many keys', c.get_multi('k1', 'k49', 'k50') == { 'k1' => 1, 'k49' => 49 })
  check.('counters', c.incr('n', 1, 60, 41) == 41 && c.incr('n') == 42 && c.decr('n', 50) == 0)
  check.('cas', c.cas('k1') { |old| old + 1 } && c.get('k1') == 2 && !c.cas('k1') { c.set('k1', 0); 9 })
  check.('touch, delete', c.touch('o', 60) && c.gat('k2', 60) == 2 && c.delete('o') && c.get('o').nil?)
  check.('stats', c.stats.values.first['curr_items'].to_i > 0)
end
puts "ok Dalli #{Dalli::VERSION} (with and without a login)"
