// Carries a worker thread's look-ups to the main thread, which has the process's only queue (lookup-queue.ts).
import { MessageChannel, type MessagePort } from 'node:worker_threads';
import { must } from '../../base/assert.ts';
import type { Answer, Query, Resolve } from './query.ts';

interface Request {
  readonly id: number;
  readonly query: Query;
}

interface Response {
  readonly id: number;
  readonly answer: Answer;
}

/** Returns a port whose requests this thread answers. The channel closes with the thread that gets the port. */
export function servedPort(resolve: Resolve): MessagePort {
  const { port1: own, port2: given } = new MessageChannel();
  own.on('message', ({ id, query }: Request) => {
    void resolve(query).then((answer) => own.postMessage({ id, answer } satisfies Response));
  });
  own.unref();
  return given;
}

/** Returns a resolver that asks over such a port. The port keeps the thread alive only while an answer is due. */
export function resolveOver(port: MessagePort): Resolve {
  const waiting = new Map<number, (answer: Answer) => void>();
  let lastId = 0;
  port.on('message', ({ id, answer }: Response) => {
    must(waiting.get(id), 'an answer must belong to a request')(answer);
    waiting.delete(id);
    if (waiting.size === 0) port.unref();
  });
  port.unref();
  return (query) =>
    new Promise((resolve) => {
      waiting.set(++lastId, resolve);
      port.ref();
      port.postMessage({ id: lastId, query } satisfies Request);
    });
}
