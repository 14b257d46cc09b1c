// Note of the replicated values that a node's file, environment and flags gave at its last start, and the rules by which
// it changes. It is the file `lines.json` in the data directory:
//   {cluster, version, sinceMs, lines: {"setting maxmemory": NotedLine}, had: {"setting maxmemory": Had},
//    seen: {"user app": Seen}, password, inquiry, hidden, restored}
// A line's name is the kind and the name of its item (src/commands/stamps.ts). A user's value is a hash (login-lines.ts).
//
// Valid: the fields have their types. A note of another cluster counts only for the users' lines: a restore has
// carried it over (src/log/disk/successor-dir.ts). A note of version 0 counts only for `password` and `inquiry`: a new
// member has written it before its first start counted.
import { must } from '../../base/assert.ts';
import { isCount, isRecord } from '../../base/checks.ts';
import { OF_REQUIREPASS, REMOVED, userOfLine } from '../../engine/machine/line-edits.ts';

export const NOTE_FILE = 'lines.json';

export type LineValue = number | string;
/** Values of a configuration, by the names of their lines. */
export type Lines = ReadonlyMap<string, LineValue>;

export interface NotedLine {
  readonly value: LineValue;
  /** Log time after which another member's edit makes an edit of this line late. */
  readonly sinceMs: number;
  /**
   * Ids of the edits that may or may not be in the log; the last is the one of `value`. Absent if there is nothing to
   * log.
   */
  readonly edits?: readonly string[] | undefined;
  /**
   * Log time of the node's first start with this value; absent until that start counts. An edited user has the time of
   * its last change before the edit instead.
   */
  readonly madeMs?: number | undefined;
  /** True if the line is unchanged since the first note that could have it. */
  readonly isFirst?: boolean | undefined;
  /** True if the line was edited without effect, and the log has had no such edit since. */
  readonly isAhead?: boolean | undefined;
  /** Value that the file still has if a crash has interrupted CONFIG REWRITE. */
  readonly former?: LineValue | undefined;
  /** True if the line was edited, and the cluster has had another value ever since. */
  readonly isOverruled?: boolean | undefined;
  /** Log time of the first start at which this user's line was missing without effect. */
  readonly missingMs?: number | undefined;
}

/** Last change of a user that the node has applied while it ran. */
export interface Seen {
  readonly timeMs: number;
  /** Value that the user's line had in the files by then, if that was not the noted one. */
  readonly edited?: string | undefined;
}

/** Ids of the last edits in the log that a node's line has had. */
export interface Had {
  /** The node has made this edit, or has got its value after it had counted. */
  readonly known?: string | undefined;
  /** The line has had this edit's value, but perhaps from an older version of the configuration. */
  readonly assumed?: string | undefined;
}

/** State of a node that asks the members for their requirepass (members-password.ts). */
export type Inquiry = 'holds-clients' | 'serves';

export interface Note {
  readonly cluster: string;
  /** Machine version of the log. Lines of items that came later may be missing, and so count as unchanged. */
  readonly version: number;
  /** Log time of the node's last start, for lines that are added. */
  readonly sinceMs: number;
  readonly lines: Record<string, NotedLine>;
  /** Edits by the name of their line. They outlast the line, so that a return to their values counts as a new edit. */
  readonly had: Record<string, Had>;
  /** Changes of users by the name of their line, also for users that have none. */
  readonly seen: Readonly<Record<string, Seen>>;
  /** Slow hash of the last requirepass that was not empty. It is dropped once the cluster has set the user default. */
  readonly password?: string | undefined;
  readonly inquiry?: Inquiry | undefined;
  /** Value of the last requirepass that a line of the user default has hidden. The cluster may have replaced it. */
  readonly hidden?: string | undefined;
  /** Times of the last changes of the restored users that differed from the files, by the names of their lines. */
  readonly restored?: Readonly<Record<string, number>> | undefined;
}

/** Holds the note of a running node. Each change makes a new object, which tells that there is something to save. */
export class CurrentNote {
  note: Note;

  constructor(note: Note) {
    this.note = note;
  }

  line(name: string): NotedLine {
    return must(this.note.lines[name], 'the note has the line');
  }

  change(fields: Partial<Note>): void {
    this.note = { ...this.note, ...fields };
  }

  update(name: string, line: NotedLine, had?: Had): void {
    this.note.lines[name] = line;
    if (had !== undefined) this.note.had[name] = had;
    this.change({});
  }
}

export const isOfRequirepass = (value: LineValue): boolean => String(value).startsWith(OF_REQUIREPASS);

const linesOf = (lines: Lines, noted: (name: string, value: LineValue) => NotedLine): Note['lines'] =>
  Object.fromEntries(Array.from(lines, ([name, value]) => [name, noted(name, value)]));

/** Returns a note in which no line has changed. */
export const firstNote = (cluster: string, lines: Lines): Note => ({
  cluster,
  version: 0,
  sinceMs: 0,
  lines: linesOf(lines, (_, value) => ({ value, sinceMs: 0, isFirst: true })),
  had: {},
  seen: {},
});

/** Returns the users' part of a replaced cluster's note, for the cluster that was restored in its place. */
export function carriedNote({ sinceMs, lines, had, seen, password, hidden }: Note, cluster: string): Note {
  const ofUsers = <Value>(all: Record<string, Value>): Record<string, Value> =>
    Object.fromEntries(Object.entries(all).filter(([name]) => userOfLine(name) !== undefined));
  // A change after the edit may be an intruder's. A removal or a new requirepass revives no login, so it still counts.
  const carried = ([name, { timeMs, edited }]: [string, Seen]): [string, Seen] => [
    name,
    edited === undefined || edited === REMOVED || isOfRequirepass(edited) ? { timeMs } : { timeMs, edited },
  ];
  const changes = Object.fromEntries(Object.entries(seen).map(carried));
  return { cluster, version: 0, sinceMs, lines: ofUsers(lines), had: ofUsers(had), seen: changes, password, hidden };
}

/**
 * Returns the note for a start with these lines, in which each changed or added one has a new edit. `isCovered` says
 * whether the old note would have the line if it had been given.
 */
export function editedNote(note: Note, lines: Lines, isCovered: (name: string) => boolean, newId: () => string): Note {
  const noted = (name: string, value: LineValue): NotedLine => {
    const before = note.lines[name];
    const sinceMs = before?.sinceMs ?? note.sinceMs;
    if (!isCovered(name)) return { value, sinceMs, isFirst: true };
    if (value === before?.former) return { value, sinceMs };
    if (value === before?.value) return { ...before, former: undefined };
    return { value, sinceMs, edits: [...(before?.edits ?? []), newId()] };
  };
  return { ...note, lines: linesOf(lines, noted) };
}

/** Returns the note of a node that has started at this log time. Edits are still judged by the start before. */
export function startedNote(note: Note, version: number, startedMs: number): Note {
  const started = (line: NotedLine): NotedLine => ({
    ...line,
    sinceMs: line.edits === undefined ? Math.max(line.sinceMs, startedMs) : line.sinceMs,
    madeMs: line.madeMs ?? startedMs,
  });
  const lines = Object.fromEntries(Object.entries(note.lines).map(([name, line]) => [name, started(line)]));
  return { ...note, version, sinceMs: startedMs, lines };
}

/** Returns the note for the lines that CONFIG REWRITE leaves. While it `isWriting`, the old lines are no edits either. */
export function rewrittenNote(note: Note, lines: Lines, isWriting: boolean): Note {
  const noted = (name: string, value: LineValue): NotedLine => {
    const before = note.lines[name];
    if (value === before?.value) return before;
    return { value, sinceMs: before?.sinceMs ?? note.sinceMs, former: isWriting ? before?.value : undefined };
  };
  return { ...note, lines: linesOf(lines, noted) };
}

export function isNote(value: unknown): value is Note {
  const { cluster, version, sinceMs, lines, had, seen, password = '' } = Object(value) as Record<string, unknown>;
  const hasSeen = isRecord(seen) && Object.values(seen).every((one) => isRecord(one) && isCount(one['timeMs']));
  if (!hasSeen || typeof password !== 'string') return false;
  const hasLines = isRecord(lines) && Object.values(lines).every(isNotedLine);
  const hasIds = isRecord(had) && Object.values(had).every(isHad);
  return typeof cluster === 'string' && isCount(version) && isCount(sinceMs) && hasLines && hasIds;
}

const isHad = (had: unknown): had is Had => isRecord(had) && Object.values(had).every((id) => typeof id === 'string');

function isNotedLine(line: unknown): line is NotedLine {
  const { value, sinceMs, madeMs = 0, edits = [''] } = Object(line) as Record<string, unknown>;
  const hasIds = Array.isArray(edits) && edits.length > 0 && edits.every((id) => typeof id === 'string');
  return (typeof value === 'string' || Number.isSafeInteger(value)) && isCount(sinceMs) && isCount(madeMs) && hasIds;
}
