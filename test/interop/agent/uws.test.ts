import { join } from 'node:path';
import { httpServerContract } from '../../agent/http/server.contract.ts';

httpServerContract('uWebSockets.js', {
  server: 'uws',
  uwsFrom: join(process.env['INTEROP_UWS'] as string, 'any-file.js'),
});
