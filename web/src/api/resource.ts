// Keeps the answer to a GET request current.
import { useLayoutEffect, useRef, useState } from "preact/hooks";

import { ApiError, get, messageOf } from "./client";
import { type Notice, notices } from "./live";

const RETRY_MS = 5000;
const TIMEOUT_MS = 45_000;
const BURST = 5;

export interface Resource<T> {
  /** The last good answer. It is stale if `error` is set. */
  data?: T;
  error?: string;
  /** The kind of the error, if the master has named one. */
  code?: string;
}

/** Runs requests one at a time. A browser has six connections, which the rows of a table must not use up. */
export class Queue {
  private last: Promise<unknown> = Promise.resolve();

  run<T>(request: () => Promise<T>): Promise<T> {
    const result = this.last.then(request, request);
    this.last = result;
    return result;
  }
}

export interface Refresh {
  on?: (notice: Notice) => boolean;
  everyMs?: number;
  /** The average time between requests while notices keep coming. Raise it for requests that ask hosts. */
  spacingMs?: number;
  queue?: Queue;
}

/** Runs one load at a time. A few loads in a row start at once; further ones are spaced out. */
class Loader {
  private running = false;
  private wanted = false;
  private stopped = false;
  private timer = 0;
  private busyUntil = 0;

  /** `load` returns the time after which it should run again by itself. */
  constructor(private readonly load: () => Promise<number | undefined>, private readonly spacingMs: number) {}

  request(): void {
    this.wanted = true;
    if (this.running || this.stopped) return;
    const wait = this.busyUntil - (BURST - 1) * this.spacingMs - performance.now();
    if (wait > 0) this.requestAfter(wait);
    else void this.run();
  }

  stop(): void {
    this.stopped = true;
    clearTimeout(this.timer);
  }

  private requestAfter(delay: number): void {
    clearTimeout(this.timer);
    // A hidden tab reads everything again when it is shown and its stream reconnects.
    this.timer = setTimeout(() => {
      if (!document.hidden) this.request();
    }, delay);
  }

  private async run(): Promise<void> {
    clearTimeout(this.timer);
    this.busyUntil = Math.max(this.busyUntil, performance.now()) + this.spacingMs;
    this.running = true;
    this.wanted = false;
    this.finish(await this.load());
  }

  private finish(againAfter: number | undefined): void {
    this.running = false;
    if (this.wanted) this.request();
    else if (againAfter !== undefined && !this.stopped) this.requestAfter(againAfter);
  }
}

/** While a new path loads, the answer for the previous one stays. A null path loads nothing. */
export function useResource<T>(path: string | null, refresh: Refresh = {}): Resource<T> {
  const [resource, setResource] = useState<Resource<T>>({});
  const latest = useRef(refresh);
  latest.current = refresh;

  useLayoutEffect(() => {
    if (path === null) return undefined;
    const abort = new AbortController();
    const request = () => get<T>(path, AbortSignal.any([abort.signal, AbortSignal.timeout(TIMEOUT_MS)]));
    const loader = new Loader(async () => {
      try {
        setResource({ data: await (latest.current.queue?.run(request) ?? request()) });
        return latest.current.everyMs;
      } catch (error) {
        const code = error instanceof ApiError ? error.code : undefined;
        if (!abort.signal.aborted) setResource(({ data }) => ({ data, error: messageOf(error), code }));
        return RETRY_MS;
      }
    }, latest.current.spacingMs ?? 250);
    const unsubscribe = notices.subscribe((notice) => {
      if (notice.type === "hello" || latest.current.on?.(notice)) loader.request();
    });
    loader.request();
    return () => {
      unsubscribe();
      loader.stop();
      abort.abort();
    };
  }, [path]);

  return resource;
}
