import { createRequire } from 'node:module';
import { afterAll, beforeAll } from 'vitest';
import { type PostgresServer, startPostgres } from '../../../scripts/helpers/postgres.ts';

const { Pool } = createRequire(`${process.env['INTEROP_POSTGRES']}/`)('pg');

/** The constraint that a host of 0.5.0 adds. */
export const FOREIGN_KEY = `ALTER TABLE hearsay_actor_alarms_v1 ADD CONSTRAINT hearsay_alarm_actor_v1
  FOREIGN KEY (name, key_hash) REFERENCES hearsay_actor_states_v1 ON DELETE CASCADE NOT VALID;`;

/** A server for the tests of one file. */
export function usePostgres() {
  let server: PostgresServer;
  beforeAll(async () => {
    server = await startPostgres();
  });
  afterAll(() => server?.remove());
  return {
    get url(): string {
      return server.url;
    },
    /** Creates a database, and returns its URL. */
    async create(name: string): Promise<string> {
      await server.sql(`CREATE DATABASE ${name}`);
      return new URL(name, server.url).href;
    },
    poolOf: (url = server.url, options = {}) => new Pool({ connectionString: url, ...options }).on('error', () => {}),
  };
}
