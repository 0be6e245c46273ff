/** The jobs of one name. `Job` and `Result` are JSON values; nothing checks that they have these types. */
export interface Jobs<Job, Result> {
  /**
   * Makes this member a worker. What `handler` returns or throws goes to the caller of submit(). Throws
   * ERR_ARGUMENT_INVALID, also while this member has another worker for this name.
   */
  work(handler: JobHandler<Job, Result>, options?: WorkOptions): JobWorker;
  /**
   * Runs a job on a worker with a free slot, and resolves with its result. Rejects with the handler's error, or with
   * ERR_NO_WORKER, ERR_OUTCOME_UNKNOWN, ERR_ANSWER_FAILED, ERR_ABORTED or ERR_CLUSTER_STOPPED. A job that is refused
   * rejects at once, with ERR_ARGUMENT_INVALID, ERR_MESSAGE_TOO_LARGE or ERR_SEND_QUEUE_FULL.
   */
  submit(job: Job, options?: SubmitOptions): Promise<Result>;
}

/** Runs one job. It holds a slot until it has returned, or until its promise has settled. */
export type JobHandler<Job, Result> = (job: Job, context: JobContext) => Result | PromiseLike<Result>;

/** What a handler knows about its job. */
export interface JobContext {
  /** The option `id` of submit(), or else a text that identifies that call. It is the same in each attempt. */
  readonly id: string;
  /** Counts from 1. Above 1, the job may have run before, and may still run on a worker that is cut off. */
  readonly attempt: number;
  /**
   * Aborts when the result of this attempt is no longer wanted: the caller has aborted, the sender has given this worker
   * up, or this member ends. Its `reason` says which.
   */
  readonly signal: AbortSignal;
  /** Sends a JSON value to the caller's `onProgress`. It never throws. In a flood, a later value replaces an earlier one. */
  readonly progress: (value: unknown) => void;
}

/** An attempt that has started. */
export interface JobStart {
  /** The name of the worker's member. */
  readonly member: string;
  /** Counts from 1. */
  readonly attempt: number;
}

/** Options of work(). */
export interface WorkOptions {
  /** The number of slots, which is the most jobs that this worker runs at once. Default 1. */
  readonly concurrency?: number | undefined;
}

/** Options of submit(). */
export interface SubmitOptions {
  /**
   * How often the job may start. It starts again only when it has lost its worker. Up to 20 attempts that a shutdown
   * ends do not count, but with 1 the job never starts twice. Default 3.
   */
  readonly attempts?: number | undefined;
  /** Removes the job if it waits, and aborts the handler's `signal` if it runs. The call rejects with ERR_ABORTED. */
  readonly signal?: AbortSignal | undefined;
  /** The handler's `id`: your own key for idempotence, of up to 255 bytes. Two calls with the same `id` both run. */
  readonly id?: string | undefined;
  /** Called when an attempt has started. */
  readonly onStart?: ((start: JobStart) => unknown) | undefined;
  /** Called with the values that the handler passes to progress(), in their order, and never after the result. */
  // biome-ignore lint/suspicious/noExplicitAny: the caller declares the type of the value
  readonly onProgress?: ((value: any) => unknown) | undefined;
}

/** A worker. A shutdown and leave() close it themselves. */
export interface JobWorker {
  /** Takes no further job. Resolves when the running jobs have finished and their results are sent. */
  close(): Promise<void>;
}
