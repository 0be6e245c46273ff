// A script in place of @socket.io/redis-emitter. It has to end by itself.
import { Cluster } from 'hearsay';
import { createAdapter } from 'hearsay/socket.io';
import { Server } from 'socket.io';

const [seed, namespace, via] = process.argv.slice(2);
const cluster = await Cluster.start({ name: `emitter-${via}`, bind: '127.0.0.1:0', seeds: [seed] });
const io = new Server({ adapter: createAdapter(cluster, { via }) });
io.of(namespace).emit('test', 1);
// The second event waits for the next batch.
await new Promise(setImmediate);
io.of(namespace).emit('test', 2);
await cluster.leave();
