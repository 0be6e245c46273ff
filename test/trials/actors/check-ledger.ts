import { type ActorEntry, OPENING_CENTS } from './ledger.ts';

type Entry<Type> = ActorEntry & { readonly type: Type };

/** The current episode of faults, and which stages of the recovery from it the ledger has recorded so far. */
interface Phase {
  readonly faults: Entry<'faults'> | undefined;
  readonly over: boolean;
  readonly settled: boolean;
  readonly healed: boolean;
}

/** Replays the ledger of a chaos run, checking its calls and account balances. Throws at the first violation. */
export function checkActorLedger(ledger: readonly ActorEntry[]): void {
  let phase: Phase = { faults: undefined, over: true, settled: true, healed: true };
  const beginnings = new Map<string, Phase>();
  /** By call id: true when the reservation succeeded, false when it failed. Unknown outcomes are omitted. */
  const reservations = new Map<string, boolean>();
  for (const entry of ledger) {
    const { type } = entry;
    if (type === 'faults') phase = { faults: entry, over: false, settled: false, healed: false };
    else if (type === 'over' || type === 'settled' || type === 'healed') phase = { ...phase, [type]: true };
    else if (type === 'began') beginnings.set(entry.id, phase);
    else if (type === 'audit') checkAudit(entry, reservations);
    else if (type === 'ended') {
      const { id, isReservation, code } = entry;
      if (isReservation && code !== 'ERR_OUTCOME_UNKNOWN') reservations.set(id, code === undefined);
      if (code !== undefined && code !== 'ERR_CALL_REFUSED') checkFailure(entry, beginnings.get(id) ?? phase, phase);
    }
  }
}

function checkFailure({ id, host, pair, message }: Entry<'ended'>, began: Phase, ended: Phase): void {
  if (began.settled || (began.over && ended.healed))
    throw new Error(`unhealed: ${id} has failed after the faults: ${message}`);
  if (!began.faults?.pairs.includes(pair) && !began.faults?.hosts.includes(host))
    throw new Error(`untouched: ${id} has failed, although no fault touched its keys: ${message}`);
}

function checkAudit({ wallets, shops }: Entry<'audit'>, reservations: ReadonlyMap<string, boolean>): void {
  for (const [pair, { cents }] of wallets.entries()) {
    const growth = cents + (shops[pair]?.cents ?? 0) - 2 * OPENING_CENTS;
    if (growth !== 0)
      throw new Error(`${growth > 0 ? 'grown' : 'shrunk'}: the sum of pair ${pair} is off by ${growth}`);
  }
  const received = new Set(shops.flatMap(({ transfers }) => transfers));
  for (const [id, isApplied] of reservations) {
    if (isApplied && !received.has(id)) throw new Error(`lost: ${id} was acknowledged, and has not arrived`);
    if (!isApplied && received.has(id)) throw new Error(`refused: ${id} has arrived, although it changed nothing`);
  }
}
