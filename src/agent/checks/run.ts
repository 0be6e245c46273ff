import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { runScript } from '../../cluster/seeds/run-script.ts';
import type { CheckWay } from '../services/definition.ts';
import { checkGrpc } from './grpc.ts';
import { checkHttp } from './http.ts';
import { type CheckResult, OUTPUT_BYTES } from './result.ts';
import { targetOf, tlsOptions } from './target.ts';

/** The kinds of checks that the agent runs itself. */
export type ActiveWay = Exclude<CheckWay, { readonly type: 'ttl' | 'alias' | 'fixed' }>;

/** Runs a check once. It never rejects, and it ends soon after `timeoutMs` whatever the checked service does. */
export async function runCheck(way: ActiveWay, timeoutMs: number, signal: AbortSignal): Promise<CheckResult> {
  if (way.type === 'script') return checkScript(way.args, timeoutMs, signal);
  try {
    if (way.type === 'http') return await checkHttp(way, signal);
    if (way.type === 'grpc') return await checkGrpc(way, signal);
    await checkTcp(way, signal);
    return { status: 'passing', output: `TCP connect ${way.address}: Success` };
  } catch (error) {
    const { message, code } = error as NodeJS.ErrnoException;
    const why = signal.aborted ? `no answer within ${timeoutMs / 1000} s` : message || code || String(error);
    return { status: 'critical', output: why.slice(0, OUTPUT_BYTES) };
  }
}

async function checkScript(args: readonly string[], timeoutMs: number, signal: AbortSignal): Promise<CheckResult> {
  const { code, problem, stdout, stderr } = await runScript(args, { timeoutMs, signal, outputBytes: OUTPUT_BYTES });
  const output = `${stdout}${stderr}` || problem || '';
  const status = code === 0 ? 'passing' : code === 1 ? 'warning' : 'critical';
  return { status, output: (code === null ? `${problem}\n${output}` : output).slice(0, OUTPUT_BYTES) };
}

function checkTcp(way: Extract<ActiveWay, { type: 'tcp' }>, signal: AbortSignal): Promise<void> {
  const { usesTls } = way;
  const { host, port } = targetOf(way.address);
  return new Promise((resolve, reject) => {
    const socket = usesTls ? connectTls({ host, port, ...tlsOptions(host, way) }) : connect({ host, port });
    const finish = (error?: Error): void => {
      signal.removeEventListener('abort', abort);
      socket.destroy();
      if (error) reject(error);
      else resolve();
    };
    const abort = (): void => finish(new Error('no answer'));
    signal.addEventListener('abort', abort, { once: true });
    socket.on('error', finish);
    socket.once(usesTls ? 'secureConnect' : 'connect', () => finish());
  });
}
