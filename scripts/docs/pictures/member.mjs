// Some members of the cluster of the pictures, in one process. They fail together when it is killed.
import { Cluster } from 'hearsay';
import { options, serve } from '../../helpers/process.mjs';

const { members, seeds } = options;
const clusters = [];
for (const { name, zone, service } of members) {
  const tags = { service };
  const cluster = await Cluster.start({ name, zone, tags, bind: '127.0.0.1:0', seeds, thread: 'inline' });
  clusters.push(cluster);
  await cluster.registry().register({ name: service, port: 8080 });
}
serve(clusters[0].self.address, {});
