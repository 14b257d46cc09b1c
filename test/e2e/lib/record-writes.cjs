// Preload that records, in the folder that RECORDING_DIR names, what a process shows to others: its first command line
// in PID.args, and the bytes that it writes to sockets in PID.traffic. A TLS stream encrypts below these functions, and
// is left out.
'use strict';
const childProcess = require('node:child_process');
const fs = require('node:fs');
const { syncBuiltinESMExports } = require('node:module');
const { Socket } = require('node:net');
const { isMainThread } = require('node:worker_threads');

const { writeSync, writevSync } = fs;
const stem = `${process.env.RECORDING_DIR}/${process.pid}`;
const traffic = fs.openSync(`${stem}.traffic`, 'a');
const record = (bytes) => writeSync(traffic, bytes);

if (isMainThread) fs.writeFileSync(`${stem}.args`, fs.readFileSync('/proc/self/cmdline'));

const { _write, _writev } = Socket.prototype;
const isPlainTcp = (socket) => socket.encrypted !== true && socket.localPort !== undefined;
Socket.prototype._write = function (chunk, ...rest) {
  if (isPlainTcp(this)) record(chunk);
  return _write.call(this, chunk, ...rest);
};
Socket.prototype._writev = function (chunks, ...rest) {
  if (isPlainTcp(this)) for (const { chunk } of chunks) record(chunk);
  return _writev.call(this, chunks, ...rest);
};

// Holdfast writes most bytes past the stream, to the socket's descriptor, and often from a buffer that it reuses.
fs.writeSync = (fd, bytes, ...rest) => {
  const written = writeSync(fd, bytes, ...rest);
  const from = typeof rest[0] === 'number' ? rest[0] : 0;
  if (fs.fstatSync(fd).isSocket()) record(typeof bytes === 'string' ? bytes : bytes.subarray(from, from + written));
  return written;
};
fs.writevSync = (fd, buffers, ...rest) => {
  const written = writevSync(fd, buffers, ...rest);
  if (fs.fstatSync(fd).isSocket()) record(Buffer.concat(buffers, written));
  return written;
};

// startCluster leaves NODE_OPTIONS out of its nodes' environment.
const { spawn } = childProcess;
childProcess.spawn = (command, args, options = {}) =>
  spawn(command, args, {
    ...options,
    env: { ...(options.env ?? process.env), NODE_OPTIONS: process.env.NODE_OPTIONS },
  });
syncBuiltinESMExports();
