// Runs `holdfast shards move`. The command only gives the order and watches: the giving shard's log has the order, so a
// move goes on without this process.
import { setTimeout as sleep } from 'node:timers/promises';
import { errorText, OperationalError } from '../../base/errors.ts';
import { type OwnershipRecord, parseOwnership } from '../../commands/ownership/record.ts';
import { SlotSet } from '../../commands/ownership/slot-set.ts';
import { errorOf, type RespAddress, RespClient, textOf } from '../../node/resp-client.ts';
import { takeFlag, takeOption } from '../../platform/options.ts';
import type { ShardReport } from '../../server/shards/report.ts';
import { addressOfMember, askShards, takeOnlyTarget, wrongUse } from './reach.ts';

const POLL_MS = 100;
const ANSWER_MS_MAX = 10_000;
/** Time for which a shard may give no answer before the command stops watching. */
const SILENCE_MS_MAX = 60_000;
/** Errors that another member, or a later try, may not give. */
const PASSING = /^(?:CLUSTERDOWN|LOADING|MISCONF|MOVED|READONLY|TRYAGAIN|UNCERTAIN) /;

/** Sends a subcommand of HOLDFAST to the members of a shard in turn, until one answers. Errors begin with "-". */
async function askShard(target: RespAddress, shard: ShardReport, ...words: string[]): Promise<string> {
  const members = shard.members.toSorted((a, b) => Number(b.id === shard.leader) - Number(a.id === shard.leader));
  const untilMs = performance.now() + SILENCE_MS_MAX;
  let fault = '';
  for (let tries = 0; performance.now() < untilMs; tries++) {
    try {
      const address = addressOfMember(target, members[tries % members.length]!);
      const reply = await RespClient.during(address, ANSWER_MS_MAX, (client) => {
        const sent = client.send(['HOLDFAST', ...words]);
        client.flush();
        return sent;
      });
      fault = errorOf(reply) ?? '';
      if (!PASSING.test(fault)) return fault === '' ? textOf(reply) : `-${fault}`;
    } catch (thrown) {
      fault = errorText(thrown);
    }
    await sleep(POLL_MS);
  }
  throw new OperationalError('PEER', `shard ${shard.name} does not answer: ${fault}; a move that has begun goes on`);
}

const refusal = (shard: ShardReport, reply: string): OperationalError =>
  new OperationalError('PEER', `shard ${shard.name} answered: ${reply.replace(/^-/, '') || 'it is no shard yet'}`);

async function ownershipOf(target: RespAddress, shard: ShardReport): Promise<OwnershipRecord> {
  const reply = await askShard(target, shard, 'SLOTS');
  const record = parseOwnership(reply);
  if (record === undefined) throw refusal(shard, reply);
  return record;
}

/** Has one shard give these slots away, and waits until they have left and their keys are deleted. */
async function give(
  target: RespAddress,
  giver: ShardReport,
  into: string,
  slots: SlotSet,
  tell: (line: string) => void,
): Promise<void> {
  // The order may be in the log although its reply is an error: an earlier try, or an earlier run, has put it there.
  const reply = await askShard(target, giver, 'MOVESLOTS', into, slots.text);
  let told = '';
  for (; ; await sleep(POLL_MS)) {
    const { owned, move, giving, strays, fault } = await ownershipOf(target, giver);
    const left = slots.common(SlotSet.ofText(owned));
    if (left.isEmpty && strays === undefined) return;
    const isOrdered = move?.to === into && left.without(SlotSet.ofText(move.slots)).isEmpty;
    if (!left.isEmpty && !isOrdered) {
      if (reply !== 'OK') throw refusal(giver, reply);
      if (giving === undefined)
        throw new OperationalError('PEER', `shard ${giver.name} keeps the slots ${left.text}: ${fault}`);
    }
    const moved = `${giver.name} to ${into}: ${slots.size - left.size} of ${slots.size} slots`;
    const line = fault === undefined ? moved : `${moved}; the last attempt failed: ${fault}`;
    if (line !== told) tell((told = line));
  }
}

/** Moves slots to the shard `into`, from whichever shards have them. `tell` gets lines of progress. */
export async function moveSlots(
  target: RespAddress,
  into: string,
  slots: SlotSet,
  tell: (line: string) => void = () => undefined,
): Promise<void> {
  const shards = await askShards(target);
  if (!shards.some(({ name }) => name === into))
    throw wrongUse(`no shard is named '${into}'; the shards are ${shards.map(({ name }) => name).join(', ')}`);
  const nobodys = shards.reduce((left, shard) => left.without(SlotSet.of(shard.slots)), slots);
  const givers = shards.filter((shard) => shard.name !== into && !slots.common(SlotSet.of(shard.slots)).isEmpty);
  if (!nobodys.isEmpty)
    throw new OperationalError(
      'PEER',
      `no shard has the slots ${nobodys.text}; HOLDFAST TAKESLOTS on a shard takes them, without keys`,
    );
  for (const giver of givers) await give(target, giver, into, slots.common(SlotSet.of(giver.slots)), tell);
}

async function cancelMoves(target: RespAddress): Promise<void> {
  let cancelled = 0;
  for (const shard of await askShards(target)) {
    if (shard.leader === 0) {
      console.log(`shard ${shard.name} has no leader that answers, and was not asked`);
      continue;
    }
    const { move } = await ownershipOf(target, shard);
    if (move === undefined) continue;
    const reply = await askShard(target, shard, 'MOVESLOTS', 'CANCEL');
    if (reply !== 'OK') throw refusal(shard, reply);
    console.log(`cancelled the move from ${shard.name} to ${move.to}; slots that have left stay there`);
    cancelled++;
  }
  if (cancelled === 0) console.log('no move was cancelled');
}

export async function moveCommand(args: readonly string[]): Promise<void> {
  const words = [...args];
  const cancels = takeFlag(words, 'cancel');
  const [into, text] = [takeOption(words, 'into'), takeOption(words, 'slots')];
  const target = await takeOnlyTarget(words, 'move');
  if (cancels && into === undefined && text === undefined) return cancelMoves(target);
  if (cancels || into === undefined || text === undefined)
    throw wrongUse('shards move needs --slots and --into, or --cancel alone');
  const slots = SlotSet.parse(text);
  if (slots === undefined || slots.isEmpty)
    throw wrongUse(`--slots ${text}: expected numbers from 0 to 16383 or ranges of them, such as 0-99,200`);
  await moveSlots(target, into, slots, (line) => console.log(line));
  console.log(`shard ${into} has the slots ${slots.text}`);
}
