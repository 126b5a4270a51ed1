/** Plays a scene of the client library for several caching libraries at once. */
import { RIVALS_REMEDY } from '../../bench/rival-packages.js';
import type { Facts, Scene } from './scene.js';
import type { Screen } from './screen.js';
import type { Show } from './show.js';
import { Stage, type StageOptions, serverFor } from './stage.js';
import { summaries, type WayName, wayNames, waysHere } from './ways.js';

const DEFAULTS = 'defaults';

export function libraryShow(scene: Scene): Show {
  const withDefaults = (ways: readonly string[]): string[] =>
    ways.flatMap((way) => (way === 'nuthatch' && scene.comparesDefaults ? [way, DEFAULTS] : [way]));
  return {
    title: scene.title,
    story: scene.story,
    reality: 'Cache servers and processes are real. The database is simulated: it counts queries and waits.',
    ways: withDefaults(wayNames),
    problem: () => undefined,
    here: () => {
      const ways = withDefaults(waysHere());
      const isWhole = ways.includes('bentocache');
      return {
        ways,
        missing: isWhole ? [] : [`bentocache is not installed. To include it, run: ${RIVALS_REMEDY}`],
      };
    },
    summaryOf: (way) => `${summaries[libraryOf(way)]}; ${serverFor(libraryOf(way)).name}`,
    play: (ways, screen) => play(scene, ways, screen),
  };
}

function libraryOf(way: string): WayName {
  return way === DEFAULTS ? 'nuthatch' : (way as WayName);
}

function stageOptions({ stage }: Scene, way: string): StageOptions {
  return way === DEFAULTS ? { ...stage, reader: { lifetimeMs: stage.reader.lifetimeMs } } : stage;
}

async function play(scene: Scene, ways: readonly string[], screen: Screen): Promise<Facts[]> {
  const stages = await Promise.all(
    ways.map((way, column) => Stage.set(libraryOf(way), stageOptions(scene, way), screen, column)),
  );
  try {
    for (const stage of stages) await scene.prepare?.(stage);
    screen.begin();
    return await Promise.all(stages.map((stage) => scene.play(stage)));
  } finally {
    screen.close();
    await Promise.all(stages.map((stage) => stage.clear()));
  }
}
