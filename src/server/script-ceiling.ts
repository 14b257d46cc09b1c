// Keeps the replicated setting SCRIPT_CEILING at the memory that the smallest member can spare for a script. Every
// member runs every script, so a script that fills one member's heap must be stopped on all of them alike.
//
// What must hold:
// - Only the leader logs the setting, and whenever it differs from the members' profiles. So a value from a backup, or
//   from a member that has since grown or left, does not stay.
// - A member that is down still counts.
import { SCRIPT_CEILING } from '../base/replicated-settings.ts';
import { putSettings, RecordKind } from '../engine/machine/record-codec.ts';
import type { ServerHost } from './host.ts';

type Host = Pick<ServerHost, 'ceiling' | 'engine' | 'group' | 'log' | 'profiles'>;

export class ScriptCeiling {
  readonly #server: Host;
  /** True while a record with the setting is on its way. */
  #isLogging = false;

  constructor(server: Host) {
    this.#server = server;
  }

  /** Lowest figure of all members; 0: none has one. */
  get lowestBytes(): number {
    const { ceiling, group, profiles } = this.#server;
    let lowest = ceiling.ownScriptBytes || Infinity;
    for (const { id } of group.others) lowest = Math.min(lowest, profiles.of(id)?.scriptBytes ?? Infinity);
    return lowest === Infinity ? 0 : lowest;
  }

  cron(): void {
    const { engine, log } = this.#server;
    const { machine } = engine;
    if (this.#isLogging || !engine.isLeader || engine.loading || engine.isSettling || engine.logQuota.isFull) return;
    const bytes = this.lowestBytes;
    if (bytes === machine.settings[SCRIPT_CEILING]) return;
    this.#isLogging = true;
    engine.submitInternal(
      RecordKind.setting,
      0,
      (builder) => putSettings(builder, [[SCRIPT_CEILING, bytes]]),
      (error) => {
        // After an error the values still differ, so the leader tries again.
        this.#isLogging = false;
        if (error === undefined) log.info({ bytes }, 'memory that a script may take');
      },
    );
  }
}
