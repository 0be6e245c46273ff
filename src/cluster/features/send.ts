import { AS_IS, BOOLEAN } from '../../util/options.ts';
import type { RuntimeCommands } from '../bridge/bridge.ts';
import { booleanArgument, framedArgument, optionsArgument, targetArgument } from '../input/arguments.ts';
import type { MemberCalls } from './member-calls.ts';

/**
 * Implements `cluster.send()`. A reliable message goes over the persistent stream to the receiver (`calls`) if
 * possible. All other messages are passed to the engine (`toEngine`).
 */
export function sendMessage(
  calls: MemberCalls,
  toEngine: (...args: RuntimeCommands['send']['args']) => Promise<unknown>,
  to: unknown,
  data: unknown,
  options: unknown,
): Promise<unknown> {
  const { reliable, topic } = optionsArgument(options, { reliable: BOOLEAN, topic: AS_IS });
  const target = targetArgument('to', to);
  const isReliable = booleanArgument('reliable', reliable, false);
  const bytes = framedArgument('data', data, topic);
  const hasTopic = topic !== undefined;
  const send = (message: Uint8Array) => toEngine(target, new Uint8Array(message), isReliable, hasTopic);
  return isReliable ? calls.send(target, bytes, hasTopic, send) : send(bytes);
}
