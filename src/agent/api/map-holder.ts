import type { MapRequest } from '../../cluster/api/maps/map-requests.ts';
import { parseMixed } from '../../cluster/leaf/request.ts';
import type { Cluster, HearsayError } from '../../index.ts';
import { HttpError } from '../http/answers.ts';

/** Runs a request at a member that holds the map. Rejects with an HttpError when there is none, or none answers. */
export async function askHolder(
  cluster: Cluster,
  request: MapRequest,
  value?: Uint8Array,
): Promise<ReturnType<typeof parseMixed>> {
  try {
    return parseMixed(await cluster.requestMap(request, value));
  } catch (error) {
    const { code, message } = error as HearsayError;
    if (code === 'ERR_TIMEOUT') throw new HttpError(503, message, { 'x-hearsay-code': code });
    if (code !== 'ERR_MAP_UNAVAILABLE') throw error;
    throw new HttpError(
      404,
      `No member has a map ${JSON.stringify(request.map)}. A program opens it with cluster.map().`,
    );
  }
}
