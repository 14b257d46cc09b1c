// Old behaviours of users' rights, and of commands about connections and the server.
import type { Behaviours } from '../behaviour.ts';

export const OF_RIGHTS = {
  holdfastWritesInWrite: {
    last: 3,
    was: 'The writes of HOLDFAST, which are for operators, are in the category @write.',
  },
  importKeyIsUnguarded: {
    last: 3,
    was: 'A user who may not import may write the key of an import.',
  },
  noDatabaseRules: {
    last: 4,
    was: 'The ACL rules db=, alldbs and resetdbs are syntax errors.',
  },
  rulesIgnoreActsAs: {
    last: 6,
    was: 'An ACL rule about a command does not hold for the commands that act as it: -del leaves MEMCACHED REMOVE allowed.',
  },
  waitIsNotBlocking: {
    last: 8,
    was: 'WAIT is not in the category @blocking.',
  },
  publishRepliesZero: {
    last: 10,
    was: 'PUBLISH and SPUBLISH in a script or under HOLDFAST ONCE reply 0 instead of 1.',
  },
} satisfies Behaviours;
