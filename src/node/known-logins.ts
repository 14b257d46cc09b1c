// Collects the passwords that an operator has given a restore. A later password among them is no intruder's.
import { hashOfRequirepass } from '../commands/acl/user.ts';
import type { ConfigValues } from '../server/config/directives.ts';
import type { KnownLogins } from '../snapshots/restore/restored-users.ts';

/** `password`: one from the command line. An aclfile does not count, since ACL SAVE writes an intruder's there too. */
export const knownLogins = (values: Readonly<ConfigValues> | undefined, password = ''): KnownLogins => ({
  requirepass: values && hashOfRequirepass(values.requirepass),
  others: [values?.masterauth ?? '', password].map(hashOfRequirepass),
});
