import type { AveragingCommands } from './averaging/averaging.ts';
import type { BroadcastCommands } from './broadcast/index.ts';
import type { CoordinatesCommands } from './coordinates/coordinates.ts';
import type { LeavesCommands } from './leaves/index.ts';
import type { MessagesCommands } from './messages/messages.ts';
import type { ReportsCommands } from './reports/reports.ts';
import type { TopicsCommands } from './topics/index.ts';
import type { ZonesCommands } from './zones/index.ts';

interface LayerCommands {
  averaging: AveragingCommands;
  broadcast: BroadcastCommands;
  coordinates: CoordinatesCommands;
  leaves: LeavesCommands;
  messages: MessagesCommands;
  reports: ReportsCommands;
  topics: TopicsCommands;
  zones: ZonesCommands;
}

/** Whatever carries commands to the layers: a Cluster, its bridge, or the engine's runtime. */
export interface LayerCaller {
  callLayer(layer: string, command: string, args?: unknown): Promise<unknown>;
}

type ArgsOf<Entry> = Entry extends { args: infer Args } ? (Args extends undefined ? [] : never) | [args: Args] : never;
type AnswerOf<Entry> = Entry extends { answer: infer Answer } ? Answer : never;

/** Calls a command of a built-in layer, with the types that the layer declares. */
export function callLayer<Layer extends keyof LayerCommands, Name extends keyof LayerCommands[Layer] & string>(
  caller: LayerCaller,
  layer: Layer,
  command: Name,
  ...[args]: ArgsOf<LayerCommands[Layer][Name]>
): Promise<AnswerOf<LayerCommands[Layer][Name]>> {
  return caller.callLayer(layer, command, args) as Promise<AnswerOf<LayerCommands[Layer][Name]>>;
}
