export { median, quantile } from '../src/lab/bench/quantile.ts';
