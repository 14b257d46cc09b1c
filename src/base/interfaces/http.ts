// Requests and answers of an application on the HTTP port: the console (src/server/console).

export interface HttpRequest {
  /** Method; GET also stands for HEAD, whose answer is sent without the body. */
  readonly method: string;
  readonly path: string;
  readonly query: URLSearchParams;
  /** Headers by their names in lower case. */
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly body: Uint8Array;
  /** Address of the client or of a proxy before it, "127.0.0.1:50000". */
  readonly remoteAddr: string;
  readonly localAddr: string;
  readonly isLoopback: boolean;
}

export interface HttpAnswer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | Uint8Array;
}

export interface HttpApp {
  /** Returns true if the application answers requests for this path. Called before the body is read. */
  owns(path: string): boolean;
  answer(request: HttpRequest): Promise<HttpAnswer> | HttpAnswer;
}
