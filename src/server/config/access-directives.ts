// Directives for logins by token and for the audit log.
import { text } from './config-kinds.ts';

const network = { group: 'network', runtime: true } as const;

export const auditDirectives = {
  'audit-log': text('', {
    group: 'operation',
    scope: 'compared',
    runtime: true,
    docs:
      'Audit log: one line of JSON for each login, failed login, first write of a connection, and change of users, ' +
      'configuration or members. The file can be rotated at any time; it is then created again. Empty: no audit log.',
  }),
};

export const accessDirectives = {
  'token-key-file': text('', {
    ...network,
    scope: 'compared',
    docs:
      'File with the public keys that verify tokens (JWT), which clients give in place of a password: a JWKS, or ' +
      'one or more keys in PEM. Reloaded when it changes. Empty: tokens are not accepted.',
  }),
  'token-issuer': text('', { ...network, scope: 'compared', docs: 'Issuer (iss) that tokens must have; empty: any.' }),
  'token-audience': text('', {
    ...network,
    scope: 'compared',
    docs: 'Audience (aud) that tokens must have; empty: only tokens without an audience are accepted.',
  }),
  'token-user-claim': text('sub', {
    ...network,
    scope: 'compared',
    form: /^.+$/,
    expected: "the name of a token's claim",
    docs: 'Claim of a token that names the user.',
  }),
};
