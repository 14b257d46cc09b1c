// Decides whether an episode differs, on a machine that may stall, and shortens one that does.
import { firstDifference, type Difference, type Excused } from './differences.ts';
import { episodeText, nameOf, type Command, type Episode } from './episode.ts';
import { follow, record, type Recording } from './play.ts';
import type { Server } from './server.ts';

/** PUBLISH stops waiting for a node after a second, and no counter says so. Other members' timeouts are longer. */
const STEP_MS_MAX = 900;
/** Most plays of one episode. */
const PLAYS_MAX = 8;
const SHRINK_MS_MAX = 10_000;

export interface Verdict {
  /** Differences from the plays in which no wait was given up, and no election happened. */
  readonly sightings: readonly Difference[];
  /** False if every play differed, but was disturbed. */
  readonly isDecided: boolean;
  /** Number of commands that the episode has sent. */
  readonly commands: number;
}

/** Returns the episode without one of its commands. A transaction must still end in the step in which it begins. */
function without(episode: Episode, command: Command): Episode {
  if (['MULTI', 'EXEC', 'DISCARD', 'RESET'].includes(nameOf(command))) return episode;
  const steps = episode.map((step) => ({ ...step, commands: step.commands.filter((each) => each !== command) }));
  return steps.filter((step) => step.commands.length > 0);
}

export class Comparison {
  readonly #redis: Server;
  readonly #cluster: Server;
  /** Number of differences that each rule has excused. */
  readonly excused = new Map<string, number>();
  disturbedPlays = 0;

  constructor(redis: Server, cluster: Server) {
    this.#redis = redis;
    this.#cluster = cluster;
  }

  /** Plays an episode. If it differs, plays it again until it has shown a difference `sightingsMax` times. */
  async judge(episode: Episode, sightingsMax: number): Promise<Verdict> {
    const model = await this.#record(episode);
    const commands = episode.reduce((sum, step, i) => sum + (model.states[i] ? step.commands.length : 0), 0);
    const count: Excused = (rule) => this.excused.set(rule, (this.excused.get(rule) ?? 0) + 1);
    const sightings: Difference[] = [];
    let hasAgreed = false;
    for (let plays = 0; plays < PLAYS_MAX && sightings.length < sightingsMax; plays++) {
      const outcome = await this.#play(episode, plays === 0 ? model : await this.#record(episode), count);
      if (outcome === 'disturbed') this.disturbedPlays++;
      else if (outcome !== 'agrees') sightings.push(outcome);
      else hasAgreed = true;
      if (hasAgreed && sightings.length === 0) break;
    }
    return { sightings, isDecided: hasAgreed || sightings.length > 0, commands };
  }

  /** Returns a part of the episode that has shown the same kind of difference. A race may need several plays. */
  async shrink(episode: Episode, difference: Difference): Promise<{ episode: Episode; difference: Difference }> {
    const untilMs = performance.now() + SHRINK_MS_MAX;
    let best = { episode, difference };
    const attempt = async (candidate: Episode, playsMax: number): Promise<void> => {
      if (performance.now() > untilMs || episodeText(candidate) === episodeText(best.episode)) return;
      const model = await this.#record(candidate);
      for (let plays = 0; plays < playsMax && best.episode !== candidate; plays++) {
        const outcome = await this.#play(candidate, model, () => undefined);
        if (typeof outcome === 'object' && outcome.kind === difference.kind)
          best = { episode: candidate, difference: outcome };
      }
    };
    for (const playsMax of [1, 4]) {
      for (let length = best.episode.length >> 1; length > 0; length >>= 1)
        for (let end = best.episode.length; end > 0; end -= length)
          await attempt(
            best.episode.filter((_, i) => i < end - length || i >= end),
            playsMax,
          );
      for (const command of best.episode.flatMap((step) => step.commands))
        await attempt(without(best.episode, command), playsMax);
    }
    return best;
  }

  async #record(episode: Episode): Promise<Recording> {
    await this.#redis.clear();
    return record(this.#redis, episode);
  }

  async #play(episode: Episode, model: Recording, excused: Excused): Promise<Difference | 'agrees' | 'disturbed'> {
    const before = await this.#cluster.clear();
    const played = await follow(this.#cluster, episode, model);
    const difference = firstDifference(played, model, excused);
    if (difference === undefined) return 'agrees';
    return played.slowestMs > STEP_MS_MAX || (await this.#cluster.clear()) !== before ? 'disturbed' : difference;
  }
}
