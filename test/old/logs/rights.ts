import type { Envelope, LogWriter, OldLog } from '../log.ts';

/** Makes the log's first user, and returns the envelope of that user's records. */
function userWith(log: LogWriter, ...rules: string[]): Envelope {
  log.run('ACL', 'SETUSER', 'alice', 'on', 'nopass', '~*', ...rules);
  return { user: 1 };
}

export const LOGS: readonly OldLog[] = [
  {
    name: 'commands of a category',
    pins: ['holdfastWritesInWrite', 'waitIsNotBlocking'],
    write(log) {
      const alice = userWith(log, '+eval', '+@write', '+@blocking');
      log.exec([['HOLDFAST', 'IMPORTED']], alice);
      log.command(['EVAL', "return redis.acl_check_cmd('WAIT', 1, 0)", 0], alice);
    },
  },
  {
    name: 'the key of an import',
    pins: ['importKeyIsUnguarded'],
    write(log) {
      log.command(['SET', 'holdfast:import', 1], userWith(log, '+set'));
    },
  },
  {
    name: 'rules about databases',
    pins: ['noDatabaseRules'],
    write(log) {
      for (const rule of ['db=1', 'alldbs', '(resetdbs)']) log.run('ACL', 'SETUSER', 'bob', rule);
      log.run('ACL', 'LOAD', 'user carol on db=1');
    },
  },
  {
    name: 'a command that acts as a forbidden one',
    pins: ['rulesIgnoreActsAs'],
    write(log) {
      log.run('SET', 'k', 1);
      const alice = userWith(log, '+memcached', '-del');
      log.command(['MEMCACHED', 'REMOVE', 'k'], alice);
      log.command(['MEMCACHED', 'FLUSH', 1], alice);
    },
  },
  {
    name: 'a message that is published in the log',
    pins: ['publishRepliesZero'],
    write(log) {
      log.call('PUBLISH', 'c', 'm');
      log.exec([['SPUBLISH', 'c', 'm']]);
    },
  },
];
