import type { Member } from '../../index.ts';
import type { Trigger } from './handler-queue.ts';

// The environment and standard input that Serf gives its event handlers, so that scripts written for Serf run
// unchanged.

/** The environment variables that describe an event to a handler script. */
export function environment(self: Member, trigger: Trigger): NodeJS.ProcessEnv {
  const env: NodeJS.ProcessEnv = {};
  for (const [tag, value] of Object.entries(self.tags))
    env[`SERF_TAG_${tag.toUpperCase().replace(/[^A-Z0-9_]/g, '_')}`] = text(value);
  env['SERF_EVENT'] = trigger.event;
  env['SERF_SELF_NAME'] = text(self.name);
  env['SERF_SELF_ROLE'] = text(self.tags['role'] ?? '');
  if (trigger.event === 'user') {
    env['SERF_USER_EVENT'] = trigger.user.name;
    // Serf passes its Lamport time here. hearsay has none, so it passes the wall clock, which also grows from event to
    // event.
    env['SERF_USER_LTIME'] = String(Date.now());
  }
  return env;
}

/**
 * Builds a script's standard input. For a member event it has one line per member, with the name, address, role and
 * tags. For a user event it is the payload.
 */
export function input(trigger: Trigger): string | Uint8Array {
  if (trigger.event !== 'user') return trigger.members.map(line).join('');
  const { payload } = trigger.user;
  // The shell's `read` needs a terminating newline.
  return payload.length === 0 || payload.at(-1) === 10 ? payload : Buffer.concat([payload, Buffer.from('\n')]);
}

function line({ name, host, tags }: Member): string {
  const pairs = Object.entries(tags).map(([tag, value]) => `${tag}=${value}`);
  return `${[name, host, tags['role'] ?? '', pairs.join(',')].map(field).join('\t')}\n`;
}

/** Names and tags are untrusted, so escape the separators of fields and of members. */
function field(value: string): string {
  return value.replaceAll('\t', '\\t').replaceAll('\n', '\\n');
}

/** Makes a text safe for an environment variable, which cannot hold a zero byte. */
function text(value: string): string {
  return value.replaceAll('\0', '');
}
