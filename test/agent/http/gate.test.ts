import { describe, expect, test } from 'vitest';
import { type Access, HttpGate, type RequestHead } from '../../../src/agent/http/gate.ts';
import type { HttpError, Route } from '../../../src/agent/http/port.ts';

const TOKEN = 'a-token-of-some-length';
const BEARER = { authorization: `Bearer ${TOKEN}` };
const LOCAL = { remote: '127.0.0.1', headers: { host: 'localhost:7380' } };
const REMOTE = { remote: '192.0.2.7', headers: { host: '192.0.2.1:7380' } };

/** 'allowed', or the status and text of the refusal. */
function outcome(access: Route['access'], head: Partial<RequestHead>, settings: Access = { tokens: [TOKEN] }): string {
  const gate = new HttpGate(settings);
  const whole: RequestHead = { method: 'GET', target: '/', headers: {}, isLocalSocket: false, remote: '', ...head };
  try {
    gate.check(whole, gate.originOf(whole), access);
    return 'allowed';
  } catch (error) {
    const { status, message } = error as HttpError;
    return `${status} ${message}`;
  }
}

const withHeaders = (head: typeof LOCAL, headers: Record<string, string>): Partial<RequestHead> => ({
  ...head,
  headers: { ...head.headers, ...headers },
});

describe('who may ask the agent what', () => {
  test('the unix socket may do everything without a token', () => {
    expect(outcome('write', { isLocalSocket: true }, {})).toBe('allowed');
  });

  test('this machine may read while the agent has no tokens, and write with one', () => {
    expect(outcome('read', LOCAL, {})).toBe('allowed');
    expect(outcome('read', { ...LOCAL, remote: '0000:0000:0000:0000:0000:ffff:7f00:0001' }, {})).toBe('allowed');
    expect(outcome('write', LOCAL, {})).toMatch(/^401 .*--unix-socket/);
    expect(outcome('write', withHeaders(LOCAL, BEARER))).toBe('allowed');
  });

  test.each(['read', 'local', 'write'] as const)('once there are tokens, this machine needs one for %s', (access) => {
    expect(outcome(access, LOCAL)).toMatch(/^401 .*Bearer TOKEN.*--unix-socket/);
    expect(outcome(access, withHeaders(LOCAL, { 'x-consul-token': '' }))).toMatch(/^401 .*needs a token/);
    expect(outcome(access, withHeaders(LOCAL, BEARER))).toBe('allowed');
    expect(outcome(access, { isLocalSocket: true })).toBe('allowed');
  });

  test('programs on this machine may register at an agent without tokens, others as they may write', () => {
    expect(outcome('local', LOCAL, {})).toBe('allowed');
    expect(outcome('local', withHeaders(LOCAL, { origin: 'http://evil.example' }), {})).toMatch(/^403 /);
    expect(outcome('local', withHeaders(LOCAL, { host: 'evil.example' }), {})).toMatch(/^421 /);
    expect(outcome('local', REMOTE)).toMatch(/^401 /);
    expect(outcome('local', withHeaders(REMOTE, BEARER))).toMatch(/^403 .*--allow-remote-write/);
    expect(outcome('local', withHeaders(REMOTE, BEARER), { tokens: [TOKEN], allowsRemoteWrite: true })).toBe('allowed');
  });

  test('other machines read with a token, and write when that is switched on', () => {
    expect(outcome('open', REMOTE)).toBe('allowed');
    expect(outcome('read', REMOTE)).toMatch(/^401 .*another machine needs a token/);
    expect(outcome('read', REMOTE, {})).toMatch(/^401 .*start the agent with --http-tokens FILE/);
    expect(outcome('read', withHeaders(REMOTE, BEARER))).toBe('allowed');
    expect(outcome('write', withHeaders(REMOTE, BEARER))).toMatch(/^403 .*--allow-remote-write/);
    const settings = { tokens: [TOKEN], allowsRemoteWrite: true };
    expect(outcome('write', withHeaders(REMOTE, BEARER), settings)).toBe('allowed');
    expect(outcome('write', REMOTE, settings)).toMatch(/^401 /);
  });

  test('a client whose address is not known counts as another machine', () => {
    expect(outcome('read', { remote: '' })).toMatch(/^401 /);
  });

  test('a wrong token is refused', () => {
    for (const headers of [
      { authorization: 'Bearer wrong' },
      { 'x-consul-token': 'wrong' },
      { 'sec-websocket-protocol': 'hearsay, token.d3Jvbmc' },
    ]) {
      expect(outcome('read', withHeaders(LOCAL, headers)), JSON.stringify(headers)).toMatch(/^401 .*not valid/);
    }
  });

  test('while no token is configured, one that is sent is ignored', () => {
    const leftOver = { 'x-consul-token': 'of-consul' };
    expect(outcome('local', withHeaders(LOCAL, leftOver), {})).toBe('allowed');
    expect(outcome('write', withHeaders(LOCAL, leftOver), {})).toMatch(/^401 /);
    expect(outcome('read', withHeaders(REMOTE, BEARER), {})).toMatch(/^401 /);
    expect(outcome('read', withHeaders(LOCAL, { ...BEARER, host: 'evil.example' }), {})).toMatch(/^421 /);
  });

  test('a token comes as a bearer, as in Consul, or with the protocols of a WebSocket', () => {
    const carrier = `token.${Buffer.from(TOKEN).toString('base64url')}`;
    for (const headers of [BEARER, { 'x-consul-token': TOKEN }, { 'sec-websocket-protocol': `hearsay, ${carrier}` }]) {
      expect(outcome('read', withHeaders(REMOTE, headers)), JSON.stringify(headers)).toBe('allowed');
    }
  });

  test('credentials for a proxy are no token, and do not hide one', () => {
    expect(outcome('read', withHeaders(LOCAL, { authorization: 'Basic YTpi' }))).toMatch(/^401 .*needs a token/);
    for (const authorization of ['Basic YTpi', 'Bearer of-the-proxy'])
      expect(outcome('read', withHeaders(REMOTE, { authorization, 'x-consul-token': TOKEN }))).toBe('allowed');
  });

  test('two tokens are valid while clients change from one to the other', () => {
    const gate = new HttpGate({ tokens: [TOKEN, 'the-next-token'] });
    const head = { method: 'GET', target: '/', isLocalSocket: false, remote: '192.0.2.7' };
    const check = (token: string) => () =>
      gate.check({ ...head, headers: { authorization: `Bearer ${token}` } }, 'network', 'read');
    expect(check(TOKEN)).not.toThrow();
    expect(check('the-next-token')).not.toThrow();
    gate.replaceTokens(['the-next-token']);
    expect(check(TOKEN)).toThrow('not valid');
  });

  test('a name that leads to this machine by DNS rebinding gets nothing without a token', () => {
    const rebound = withHeaders(LOCAL, { host: 'evil.example:7380' });
    expect(outcome('read', rebound, {})).toMatch(/^421 .*--http-name evil.example/);
    expect(outcome('read', rebound, { hostNames: ['Evil.example'] })).toBe('allowed');
    expect(outcome('read', withHeaders(LOCAL, { host: '127.0.0.1.evil.example' }), {})).toMatch(/^421 /);
    for (const host of ['127.0.0.1:7380', '[::1]:7380', 'LOCALHOST', 'agent.localhost:1'])
      expect(outcome('read', withHeaders(LOCAL, { host }), {}), host).toBe('allowed');
  });

  test('another page in a browser on this machine gets nothing, the own page does', () => {
    for (const origin of ['http://evil.example', 'http://localhost:3000', 'null'])
      expect(outcome('read', withHeaders(LOCAL, { origin }), {}), origin).toMatch(/^403 /);
    expect(outcome('read', withHeaders(LOCAL, { origin: 'http://localhost:7380' }), {})).toBe('allowed');
  });

  test('what a proxy on this machine passes on comes from elsewhere', () => {
    expect(outcome('read', LOCAL, { isBehindProxy: true })).toMatch(/^401 /);
    expect(outcome('read', withHeaders(LOCAL, { 'x-forwarded-for': '192.0.2.7' }))).toMatch(/^401 .*a proxy/);
  });
});
