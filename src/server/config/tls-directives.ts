// Redis's TLS directives, for clients and between nodes. src/node/tls-identity.ts checks them together with their
// files.
import { bool, int, oneOf, text } from './config-kinds.ts';

const file = { group: 'network', runtime: true } as const;

export const tlsDirectives = {
  'tls-port': int(0, 0, 65535, {
    group: 'network',
    scope: 'compared',
    docs:
      'TCP port for clients over TLS; 0: none. With port 0 it is the only client port. Keep its offset from port ' +
      'the same on every node, so that redirects name the right port.',
  }),
  'tls-cert-file': text('', {
    ...file,
    scope: 'node',
    docs:
      "File with this node's certificate in PEM format, followed by any intermediate certificates. All TLS files " +
      'are reloaded when they change.',
  }),
  'tls-key-file': text('', { ...file, scope: 'node', docs: "File with the certificate's private key." }),
  'tls-key-file-pass': text('', {
    ...file,
    scope: 'node',
    sensitive: true,
    docs: 'Passphrase of the private key; empty: none.',
  }),
  'tls-ca-cert-file': text('', {
    ...file,
    scope: 'node',
    docs: 'File with the certificates of the CAs that sign client certificates.',
  }),
  'tls-ca-cert-dir': text('', { ...file, scope: 'node', docs: 'Directory with CA certificate files.' }),
  'tls-auth-clients': oneOf('yes', ['no', 'yes', 'optional'], {
    ...file,
    scope: 'compared',
    docs: 'Whether a client needs a certificate. optional: none is needed, but one that is presented must be valid.',
  }),
  'tls-cluster': oneOf('no', ['no', 'yes', 'optional'], {
    group: 'network',
    scope: 'compared',
    docs:
      'Whether nodes use TLS with each other; each needs a certificate signed by a CA that the others trust. The ' +
      'same on every node. optional: use TLS with peers that support it, so that a running cluster can move from ' +
      'no to yes one node at a time.',
  }),
  'tls-protocols': text('', {
    ...file,
    scope: 'node',
    form: /^(TLSv1(\.[123])?( +TLSv1(\.[123])?)*)?$/i,
    expected: "a combination of 'TLSv1', 'TLSv1.1', 'TLSv1.2' and 'TLSv1.3'",
    docs: 'TLS versions, in one quoted string; empty: "TLSv1.2 TLSv1.3".',
  }),
  'tls-ciphers': text('', {
    ...file,
    scope: 'node',
    docs: "Ciphers up to TLSv1.2, in OpenSSL's format; empty: the defaults of Node.js.",
  }),
  'tls-ciphersuites': text('', { ...file, scope: 'node', docs: 'Ciphers of TLSv1.3; empty: the defaults of Node.js.' }),
  'tls-prefer-server-ciphers': bool(false, {
    ...file,
    scope: 'node',
    docs: "Prefer this node's order of ciphers to the client's.",
  }),
  'tls-session-caching': bool(true, {
    ...file,
    scope: 'node',
    docs: 'Let clients resume their TLS session, which makes reconnecting faster.',
  }),
};
