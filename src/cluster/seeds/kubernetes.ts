import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { formatAddress, parseIp } from '../../core/util/address.ts';
import { DEFAULT_PORT } from '../input/resolve.ts';
import { inTime } from './in-time.ts';
import { checkIdentity } from './tls-identity.ts';

/** The folder with the service account's credentials, which Kubernetes mounts into each pod. */
const ACCOUNT_FOLDER = '/var/run/secrets/kubernetes.io/serviceaccount';
/** Maximum size of the API server's answer. A list of 10,000 pods has about 5 MB. */
const ANSWER_BYTES_MAX = 32 * 1024 * 1024;

/** The part of an EndpointSliceList (discovery.k8s.io/v1) that is read here. */
interface SliceList {
  readonly items?: readonly {
    readonly ports?: readonly { readonly name?: string; readonly port?: number }[] | null;
    readonly endpoints?:
      | readonly {
          readonly addresses?: readonly string[];
          readonly conditions?: { readonly terminating?: boolean };
        }[]
      | null;
  }[];
}

/**
 * Addresses of the pods of a service: `service` or `namespace/service`. Pods that are not ready are included, because a
 * pod becomes ready only after it has found the others.
 */
export async function kubernetesMembers(
  text: string,
  env: NodeJS.ProcessEnv = process.env,
  folder = ACCOUNT_FOLDER,
  signal?: AbortSignal,
): Promise<string[]> {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = '443' } = env;
  if (!host) throw new Error('KUBERNETES_SERVICE_HOST is not set, so this is not a pod');
  const account = (file: string): string => readFileSync(join(folder, file), 'utf8').trim();
  const [service = '', namespace = account('namespace')] = text.split('/').reverse();
  const request = {
    host,
    port,
    ca: account('ca.crt'),
    // Like kubectl, trust an intermediate CA without its root.
    allowPartialTrustChain: true,
    checkServerIdentity: checkIdentity,
    // Read the token for each request, because Kubernetes writes a new one each hour.
    headers: { authorization: `Bearer ${account('token')}`, accept: 'application/json' },
    path: `/apis/discovery.k8s.io/v1/namespaces/${encodeURIComponent(namespace)}/endpointslices?labelSelector=${encodeURIComponent(`kubernetes.io/service-name=${service}`)}`,
  };
  const list = await inTime((deadline) => getJson({ ...request, ...deadline }), signal);
  return ((list as SliceList).items ?? []).flatMap(({ ports, endpoints }) => {
    const named = (start: RegExp) => ports?.find(({ name }) => start.test(name ?? ''));
    // Take the gossip port only from a service port with one of these names, and otherwise use the default. A port with
    // another name may be the application's, even if it is the service's only port.
    const port = (named(/^gossip/) ?? named(/^(serf(?!-?wan)|memberlist)/))?.port ?? DEFAULT_PORT;
    const present = (endpoints ?? []).filter(({ conditions }) => conditions?.terminating !== true);
    const ips = present.flatMap(({ addresses = [] }) => addresses.flatMap((address) => parseIp(address) ?? []));
    return ips.map((ip) => formatAddress({ ip, port }));
  });
}

function getJson(options: object): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const { get } = process.getBuiltinModule('node:https');
    const request = get(options, (response) => {
      const pieces: Buffer[] = [];
      let bytes = 0;
      response.on('data', (piece: Buffer) => {
        pieces.push(piece);
        bytes += piece.length;
        if (bytes > ANSWER_BYTES_MAX) request.destroy(new Error('the answer of Kubernetes is too long'));
      });
      response.on('error', reject);
      response.on('end', () => {
        const text = Buffer.concat(pieces).toString('utf8');
        if (response.statusCode !== 200) return reject(new Error(refusal(response.statusCode, text)));
        try {
          resolve(JSON.parse(text));
        } catch {
          reject(new Error('Kubernetes did not answer with JSON'));
        }
      });
    });
    request.on('error', reject);
  });
}

function refusal(status: number | undefined, text: string): string {
  const advice = status === 403 ? '; give the service account a Role that lists endpointslices' : '';
  return `Kubernetes answered ${status}${advice}: ${text.slice(0, 300)}`;
}
