import { experimentOf } from './experiments.ts';

/** Runs one job of one experiment in a thread of `make bench NAME=papers`. */
export default ({ name, job }: { readonly name: string; readonly job: unknown }): unknown =>
  experimentOf(name).work(job as never);
