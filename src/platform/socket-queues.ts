// Asks Linux what it holds for a socket. Node.js shows neither queue: a paused socket has no events, and a writer is
// woken only once a third of the kernel's buffer is free, which takes a slow reader many seconds.
import type { KernelQueues } from '../base/interfaces/client-listener.ts';
import { cFunction } from './c-library.ts';

/** Requests as x86, ARM, RISC-V and s390 number them. They fail elsewhere. */
const SIOCINQ = 0x541bn;
const SIOCOUTQ = 0x5411n;

const ioctl = cFunction('ioctl', { arguments: ['i32', 'u64', 'pointer'], return: 'i32' });
const result = new Int32Array(new ArrayBuffer(Int32Array.BYTES_PER_ELEMENT));

const ask = (fd: number, request: bigint): number | undefined =>
  ioctl?.(fd, request, result) === 0 ? result[0] : undefined;

/** Returns undefined if the system does not tell. */
export function kernelQueuesOf(fd: number): KernelQueues | undefined {
  const [inputBytes, outputBytes] = [ask(fd, SIOCINQ), ask(fd, SIOCOUTQ)];
  return inputBytes === undefined || outputBytes === undefined ? undefined : { inputBytes, outputBytes };
}
