// Pipe that passes connections between threads of this process. Node.js gives sockets to child processes so, but its
// public API requires a process; this uses its internal handles, unchanged since version 12.
//
// What must hold: a sent handle is open in both threads until the sender closes its own.
import { rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { OperationalError } from '../../base/errors.ts';
import { createTemporaryDirectory } from '../../platform/create.ts';

export interface SocketHandle {
  close(): void;
}

interface PipeHandle extends SocketHandle {
  readonly fd: number;
  pendingHandle?: object | null;
  onread: (chunk: ArrayBuffer | undefined) => void;
  open(fd: number): number;
  connect(request: object, path: string): number;
  readStart(): number;
  unref(): void;
  writeUtf8String(request: object, text: string, handle: object): number;
}

interface Bindings {
  readonly Pipe: new (kind: number) => PipeHandle;
  readonly PipeConnectWrap: new () => { oncomplete: (status: number) => void };
  readonly constants: { readonly IPC: number };
  readonly WriteWrap: new () => { oncomplete: () => void };
}

export const noThreadsHere = (): OperationalError =>
  new OperationalError(
    'LISTEN',
    `io-threads does not work with this release of Node.js, ${process.version}; leave it at 0`,
  );

function bindings(): Bindings {
  const { binding } = process as unknown as { readonly binding?: (name: string) => object };
  const found = { ...binding?.('pipe_wrap'), ...binding?.('stream_wrap') } as Partial<Bindings>;
  if (found.Pipe === undefined || found.WriteWrap === undefined) throw noThreadsHere();
  return found as Bindings;
}

export class HandleSender {
  readonly #pipe: PipeHandle;

  /** `accepted` shares the pipe's descriptor, and is never closed: the pipe is. */
  private constructor(accepted: PipeHandle) {
    const { Pipe, constants } = bindings();
    this.#pipe = new Pipe(constants.IPC);
    this.#pipe.open(accepted.fd);
    this.#pipe.unref();
    accepted.unref();
  }

  /** Calls `receiver` with a path, and waits until it has connected there. */
  static async open(receiver: (path: string) => void): Promise<HandleSender> {
    bindings();
    const server = createServer();
    let folder: string | undefined;
    try {
      const made = createTemporaryDirectory(path.join(tmpdir(), 'holdfast-io-'));
      folder = made;
      return await new Promise((resolve, reject) => {
        server.once('error', reject);
        server.listen(path.join(made, 'handles'), () => {
          const listening = server as unknown as {
            readonly _handle: { onconnection: (error: number, accepted: PipeHandle) => void };
          };
          listening._handle.onconnection = (_, accepted): void => resolve(new HandleSender(accepted));
          receiver(path.join(made, 'handles'));
        });
      });
    } catch (thrown) {
      const text =
        `io-threads needs a temporary socket in ${tmpdir()}: ${(thrown as Error).message}. Set TMPDIR to a ` +
        'writable folder with a short path, or leave io-threads at 0';
      throw new OperationalError('LISTEN', text, { cause: thrown });
    } finally {
      server.close();
      if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
    }
  }

  send(text: string, handle: object): void {
    const { WriteWrap } = bindings();
    const request = new WriteWrap();
    request.oncomplete = (): void => undefined;
    this.#pipe.writeUtf8String(request, text, handle);
  }

  close(): void {
    this.#pipe.close();
  }
}

/** Calls back for each connection with its text. The handle is undefined if this process has no free descriptor. */
export function receiveHandles(path: string, received: (text: string, handle: object | undefined) => void): void {
  const { Pipe, PipeConnectWrap, constants } = bindings();
  const pipe = new Pipe(constants.IPC);
  const request = new PipeConnectWrap();
  request.oncomplete = (): void => {
    pipe.onread = (chunk): void => {
      const handle = pipe.pendingHandle ?? undefined;
      pipe.pendingHandle = null;
      if (chunk !== undefined) received(Buffer.from(chunk).toString(), handle);
    };
    pipe.readStart();
  };
  pipe.connect(request, path);
}
