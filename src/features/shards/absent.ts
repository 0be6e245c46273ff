import { type Handler, SERVICE } from '../../core/calls/request.ts';
import { callerRecord } from './context.ts';
import { encodeReply } from './messages.ts';

/**
 * Returns the handler of control messages for a member that has opened no shards. The handler replies that this process
 * is only a caller and hosts nothing. If an earlier process with this member's name was a host, the asker thereby
 * learns that its record of that host is obsolete.
 */
export function absentHandler(service: number, bootId: number): Handler | undefined {
  return service === SERVICE.shardControl ? (_, __, reply) => reply(encodeReply(callerRecord(bootId), {})) : undefined;
}
