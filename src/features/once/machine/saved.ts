// Form of the ids in a snapshot's sidecar. The head has the length of each span's entries; the entries follow as bytes,
// span after span, and then those of a copy that is being staged.
import { type PartSource, type SavedParts, sidecarError } from '../../../commands/machine-part.ts';
import { areWholeEntries, isHashKey, type OnceRecord } from './ids.ts';

interface Head extends Omit<OnceRecord, 'spans' | 'staged'> {
  readonly spans: ReadonlyArray<{ readonly number: number; readonly length: number }>;
  readonly staged?: Head;
}

function headOf({ spans, staged, ...rest }: OnceRecord): Head {
  const lengths = spans.map(({ number, entries }) => ({ number, length: entries.length }));
  return { ...rest, spans: lengths, ...(staged && { staged: headOf(staged) }) };
}

export function saveIds(record: OnceRecord | undefined): SavedParts {
  if (record === undefined) return { fields: {} };
  const spans = [...record.spans, ...(record.staged?.spans ?? [])];
  return { fields: { once: headOf(record) }, bytes: spans.map(({ entries }) => entries) };
}

export const loadIds = (source: PartSource): OnceRecord | undefined =>
  recordFrom(source.fields['once'] as Head | undefined, source);

function recordFrom(head: Head | undefined, source: PartSource): OnceRecord | undefined {
  if (head === undefined) return undefined;
  const damaged = (): Error => sidecarError('its ids of HOLDFAST ONCE are damaged');
  if (!(Number.isSafeInteger(head?.forgottenBeforeMs) && Array.isArray(head.spans))) throw damaged();
  const { staged: stagedHead, ...once } = head;
  const { hashKey, lackedBeforeMs = 0 } = once;
  if ((hashKey !== undefined && !isHashKey(hashKey)) || !Number.isSafeInteger(lackedBeforeMs)) throw damaged();
  const spans = once.spans.map(({ number, length }) => {
    const entries = source.take(length);
    if (!Number.isSafeInteger(number) || entries.length !== length || !areWholeEntries(entries)) throw damaged();
    return { number, entries };
  });
  const staged = recordFrom(stagedHead, source);
  return { ...once, spans, ...(staged && { staged }) };
}
