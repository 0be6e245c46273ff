import { refusing } from '../api/actions.ts';
import { HttpError, json, type Route } from '../http/port.ts';
import { answerList, type ConsulContext, datacenterIn } from './asked.ts';

interface ConsulCoordinate {
  readonly Node: string;
  readonly Segment: string;
  readonly Coord: {
    readonly Vec: readonly number[];
    readonly Error: number;
    readonly Height: number;
    readonly Adjustment: number;
  };
}

/**
 * Returns the members' network coordinates. The distance between two coordinates approximates the round trip between
 * their members.
 */
export async function coordinatesOf({ cluster }: Pick<ConsulContext, 'cluster'>): Promise<ConsulCoordinate[]> {
  return [...(await cluster.admin.coordinates())].map(([name, { vec, error, height, adjustment }]) => ({
    Node: name,
    Segment: '',
    Coord: { Vec: vec, Error: error, Height: height, Adjustment: adjustment },
  }));
}

export function coordinateRoutes(context: ConsulContext): readonly Route[] {
  const { catalog } = context;
  /**
   * Makes a coordinates route. Coordinates drift all the time, so a change never wakes a blocking query. The query
   * waits for its timeout, and then returns the current coordinates.
   */
  const route = (path: string, summary: string, choose: (all: ConsulCoordinate[], name: string) => unknown): Route => ({
    method: 'GET',
    path: `/v1/coordinate/${path}`,
    access: 'read',
    summary,
    handle: (request) =>
      refusing(async () => {
        const { headers } = await answerList(context, request, { subject: 'coordinates', read: () => null });
        const datacenter = datacenterIn(request.query);
        const all = (await coordinatesOf(context)).filter(
          ({ Node }) => !datacenter || catalog.datacenterOf(Node) === datacenter,
        );
        return json(choose(all, request.params['node'] ?? ''), headers);
      }),
  });
  return [
    route('nodes', 'Lists the network coordinates of the members.', (all) => all),
    route('node/:node', 'Shows the network coordinates of one member, in a list.', (all, name) => {
      const node = catalog.node(name);
      if (!node) throw new HttpError(404, `There is no member ${JSON.stringify(name)}.`);
      return all.filter(({ Node }) => Node === node.name);
    }),
    route('datacenters', 'Lists the network coordinates by datacenter.', (all) =>
      catalog.datacenters.map((name) => ({
        Datacenter: name,
        AreaID: 'wan',
        Coordinates: all.filter(({ Node }) => catalog.datacenterOf(Node) === name),
      })),
    ),
  ];
}
