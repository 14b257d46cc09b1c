// Ends the process if its engine thread can't finish a record, so that the next start knows the record. Runs on the
// consensus thread.
//
// Counts only processor time, not the clock: a paused or starved node does not hang.
import type { ApplyHistory } from '../base/interfaces/apply-marks.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import { currentPlace, nameCurrent, type SharedMarks } from '../log/disk/apply-marks.ts';
import { killSelf } from '../platform/kill-self.ts';
import { flushLog } from '../platform/log-output.ts';
import { threadCpuMs } from './thread-activity.ts';

const POLL_MS = 500;

/** `secondsMax`: processor time for one record; 0: no limit. There is none where the system doesn't tell that time. */
export function watchApply(marks: SharedMarks, history: ApplyHistory, secondsMax: number, logger: Logger): void {
  if (secondsMax === 0 || threadCpuMs(process.pid) === undefined) return;
  let at = '';
  let since = 0;
  setInterval(() => {
    const place = currentPlace(marks.shared);
    const seconds = (threadCpuMs(process.pid) ?? 0) / 1000;
    const text = place === undefined ? '' : `${place.index} ${place.record}`;
    if (text !== at) since = seconds;
    at = text;
    if (place === undefined || seconds - since < secondsMax) return;
    // A record that another member or an earlier process has applied is known to end.
    if (place.index === history.retriedIndex || history.isApplied(place)) return;
    nameCurrent(marks);
    logger.error(
      { entry: place.index, record: place.record, seconds: Math.round(seconds - since) },
      'a record takes longer than record-seconds-max: this node exits, and asks the other members about the ' +
        'record when it restarts',
    );
    flushLog();
    killSelf();
  }, POLL_MS);
}
