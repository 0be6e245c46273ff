import type { Network } from '../../src/lab/sim/network/network.ts';
import type { SimNode } from '../../src/lab/sim/node/sim-node.ts';

/**
 * Stops the port proxy in front of a node (SimNode.isProxied) until the returned function is called. Its connections
 * are closed gracefully, like those of a process that ends.
 */
export function stopProxy(network: Network, node: SimNode): () => void {
  for (const stream of [...node.streams]) if (stream.isAccepted) stream.destroy();
  return refuse(network, node);
}

/**
 * Simulates a firewall that rejects all traffic to a node, and resets its open connections, until the returned function
 * is called.
 */
export function rejectAt(network: Network, node: SimNode): () => void {
  for (const stream of [...node.streams]) stream.reset();
  return refuse(network, node);
}

function refuse(network: Network, node: SimNode): () => void {
  const remove = network.add(({ to, kind }) => (kind === 'packet' && to === node.name ? 'drop' : undefined));
  node.refusals++;
  return () => {
    remove();
    node.refusals--;
  };
}
