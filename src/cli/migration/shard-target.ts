// Refuses, before anything is sent, the import of a file that a shard could take only in part.
import { OperationalError } from '../../base/errors.ts';
import { SlotSet } from '../../base/slot-set.ts';
import type { RespClient } from '../../client/resp-client.ts';
import { keySlot } from '../../commands/cluster/slots.ts';
import type { OwnershipRecord } from '../../features/shards/machine/record.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { infoOf } from '../live-server.ts';

const isShard = async (target: RespClient): Promise<boolean> => (await infoOf(target, 'shards')).has('shard_name');

const refusal = ({ address }: RespClient, why: string): OperationalError =>
  new OperationalError(
    'CONFIG',
    `${address} is a shard, ${why}; nothing was sent. Start a redis-server on the file, and import from that live`,
  );

export async function demandOwnSlots(target: RespClient, file: Keyspace): Promise<void> {
  if (!(await isShard(target))) return;
  for (let number = 1; number < file.databases; number++)
    if (file.database(number).size > 0) throw refusal(target, `and the file has keys in database ${number}`);
  const owned = SlotSet.ofText((JSON.parse(await target.askText('HOLDFAST', 'SLOTS')) as OwnershipRecord).owned);
  const db = file.database(0);
  for (let position = 0; position < db.size; position++) {
    const { bytes, start, end } = file.keySpan(db.at(position));
    const slot = keySlot(bytes, start, end);
    if (!owned.has(slot)) throw refusal(target, `and the file has a key of slot ${slot}, which it does not have`);
  }
}
