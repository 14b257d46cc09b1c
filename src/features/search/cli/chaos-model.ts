// Model of a group of documents, for the check of linearizability. The replies of writes are not judged: searches show
// what they have done.
import type { Model } from '../../../cli/chaos/linearizability.ts';
import { type Answer, isRead, type KeyCall, noModel } from '../../../cli/chaos/models.ts';
import { type Documents, type Fields, fieldsOfJson, fieldsOfPairs } from './scan.ts';

type Group = ReadonlyMap<string, Fields>;

/** Returns whether a search may have got this reply while the group had these documents. */
export type Fits = (args: readonly string[], reply: Answer, documents: Documents) => boolean;

function written(group: Group, call: KeyCall): Group {
  const [name, key = '', argument = '', json = ''] = call.args;
  const after = new Map(group);
  const fields = group.get(key);
  switch (name) {
    case 'HSET':
      return after.set(key, { ...fields, ...fieldsOfPairs(call.args.slice(2)) });
    case 'JSON.MERGE':
      return after.set(key, { ...fields, ...fieldsOfJson(json) });
    case 'JSON.SET':
      return after.set(key, fieldsOfJson(json));
    case 'HDEL':
    case 'JSON.DEL': {
      const kept = Object.entries(fields ?? {}).filter(([field]) => field !== argument.replace('$.', ''));
      return fields === undefined ? group : after.set(key, Object.fromEntries(kept));
    }
    case 'DEL':
    case 'RENAME':
      after.delete(key);
      return name === 'DEL' || fields === undefined ? after : after.set(argument, fields);
    default:
      throw noModel(call);
  }
}

export const groupModel = (fits: Fits): Model<KeyCall, Group> => ({
  initial: new Map(),
  isRead,
  text: (group) =>
    String([...group].map(([key, fields]) => JSON.stringify([key, Object.entries(fields).sort()])).sort()),
  step(group, call) {
    if (!isRead(call)) return { state: written(group, call) };
    return call.reply === undefined || fits(call.args, call.reply, group) ? { state: group } : undefined;
  },
});
