// Scripts of the tests of `reliable-pops`.

/** Takes the first member of KEYS[1] whose score is at most ARGV[1], in the way of Sidekiq's poller. */
export const TAKE_DUE =
  "local due = redis.call('ZRANGEBYSCORE', KEYS[1], '-inf', ARGV[1], 'LIMIT', 0, 1)[1] " +
  "if due then redis.call('ZREM', KEYS[1], due) return due end";
