// Turns off the libraries' telemetry, and ends the program if it tries to connect to anything but the nodes. failover.mjs
// imports this file first, because mem0 reads its switch while it loads.
import net from 'node:net';
import { host } from '../lib.mjs';

export const ports = process.env.PORTS.split(',').map(Number);

process.env.MEM0_TELEMETRY = 'false';
for (const name of Object.keys(process.env)) if (/^LANG(CHAIN|SMITH)_/.test(name)) delete process.env[name];

// fetch, http and tls all connect through this method. An exception would not do: telemetry catches its own.
const { connect } = net.Socket.prototype;
net.Socket.prototype.connect = function (...args) {
  const [target] = args.flat();
  if (target.host === host && ports.includes(Number(target.port))) return connect.apply(this, args);
  console.log(`FAILED: a connection to something other than a node: ${target.host}:${target.port}`);
  process.exit(1);
};
