import { PROFILES } from '../../core/protocol/base/config.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { unknownKeys } from '../../core/util/misspelling.ts';
import { AS_IS, asIs, type Forms, readOptions } from '../../core/util/options.ts';
import { NETWORK_DEFAULTS } from './network/network.ts';
import type { NodeOptions, SimulationOptions } from './options.ts';

/** All options. The compiler checks that none is missing. */
const OPTIONS: Record<keyof SimulationOptions, true> = {
  seed: true,
  profile: true,
  tuning: true,
  layers: true,
  backend: true,
  network: true,
  history: true,
  shareKernels: true,
  rejoinIntervalMs: true,
  trace: true,
  tick: true,
  tickMs: true,
};
const NODE_OPTIONS: Forms<NodeOptions> = {
  tuning: AS_IS,
  meta: AS_IS,
  tags: AS_IS,
  zone: AS_IS,
  seeds: AS_IS,
  lacks: AS_IS,
  clockRate: AS_IS,
};
const TUNING = asIs([
  ...Object.keys(PROFILES.lan({ name: '', address: { ip: new Uint8Array(4), port: 0 } })),
  'isInline',
]);
/** Options of the network that are shares, from 0 to 1. */
const SHARES = ['loss', 'duplication', 'reordering', 'brokenStreams'] as const;

/**
 * Throws one ERR_ARGUMENT_INVALID that lists every problem. Without this check, a misspelt option would be ignored, and
 * the test would pass without its intended fault.
 */
export function checkOptions({ seed = 1, network = {}, ...others }: SimulationOptions): void {
  readOptions('tuning', others.tuning, TUNING);
  const problems = [
    ...unknownKeys('', others, Object.keys(OPTIONS)),
    ...unknownKeys('network.', network, Object.keys(NETWORK_DEFAULTS)),
  ];
  if (!Number.isInteger(seed) || seed < 0 || seed > 0xffffffff)
    problems.push(`seed: expected an integer from 0 to 2^32 - 1, got ${String(seed)}`);
  const { tickMs = 1 } = others;
  if (!Number.isInteger(tickMs) || tickMs < 1)
    problems.push(`tickMs: expected a whole number from 1 up, got ${String(tickMs)}`);
  for (const share of SHARES) {
    const value = network[share] ?? 0;
    if (!(value >= 0 && value <= 1))
      problems.push(`network.${share}: expected a share from 0 to 1, got ${String(value)}`);
  }
  for (const [i, layer] of (others.layers ?? []).entries()) {
    if (typeof layer?.kind?.create !== 'function')
      problems.push(`layers[${i}]: expected { kind, options }, where kind is what the module of the layer exports`);
  }
  if (problems.length > 0) throw new HearsayError('ERR_ARGUMENT_INVALID', `Simulation options: ${problems.join('; ')}`);
}

/** Throws ERR_ARGUMENT_INVALID for an unknown option of a node. */
export function checkNodeOptions(options: NodeOptions): void {
  readOptions('tuning', readOptions('addNode()', options, NODE_OPTIONS).tuning, TUNING);
}

/** Throws ERR_ARGUMENT_INVALID unless this is a valid duration. */
export function checkMs(field: string, ms: number): void {
  if (typeof ms === 'number' && ms >= 0) return;
  throw new HearsayError('ERR_ARGUMENT_INVALID', `${field}: expected milliseconds from 0 up, got ${String(ms)}`);
}
