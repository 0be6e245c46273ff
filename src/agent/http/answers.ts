import type { HttpRequest, HttpResponse, Route } from './port.ts';

/** An error that refuses a request. Its message becomes the response's body, and says what to do. */
export class HttpError extends Error {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;

  constructor(status: number, message: string, headers: Readonly<Record<string, string>> = {}) {
    super(message);
    this.name = 'HttpError';
    this.status = status;
    this.headers = headers;
  }
}

export function json(value: unknown, headers: Readonly<Record<string, string>> = {}): HttpResponse {
  return { status: 200, headers: { 'content-type': 'application/json', ...headers }, body: JSON.stringify(value) };
}

export function text(body: string, status = 200, headers: Readonly<Record<string, string>> = {}): HttpResponse {
  return { status, headers: { 'content-type': 'text/plain; charset=utf-8', ...headers }, body: `${body}\n` };
}

/** Streams one JSON value per line, each as soon as it is available. */
export function jsonLines(items: AsyncIterable<unknown>): HttpResponse {
  return { status: 200, headers: { 'content-type': 'application/x-ndjson' }, body: lines(items) };
}

async function* lines(items: AsyncIterable<unknown>): AsyncGenerator<string> {
  for await (const item of items) yield `${JSON.stringify(item)}\n`;
}

/** Runs a route. If the route throws synchronously, the returned promise rejects. */
export function answerOf(route: Route, request: HttpRequest): Promise<HttpResponse> {
  try {
    return Promise.resolve(route.handle(request));
  } catch (error) {
    return Promise.reject(error);
  }
}
