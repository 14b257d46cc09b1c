// Area of a search, a circle, box or polygon on a spherical earth, and the cells that cover it: the centre's and its
// neighbours.
//
// What must hold: stored results depend on it, so all arithmetic is exactly defined (base/trigonometry.ts). Cells come
// in Redis's order, which shows in unsorted results.
import { arcSine, cosine, sine } from '../../base/trigonometry.ts';
import type { Old } from '../../old/old.ts';
import { type Cell, cellAt, HALVINGS_MAX, LATITUDE_MAX, Place, southOf, westOf } from './cells.ts';
import { type Bounds, type Polygon, RADIANS } from './polygon.ts';

const EARTH_RADIUS_M = 6372797.560856;
/** Half the equator on a Mercator map. */
const MERCATOR_MAX_M = 20037726.37;

/** Searched area, with lengths in units of `unitM` metres. */
export class Area {
  readonly center = new Place();
  unitM = 1;
  /** Negative for a box. */
  radius = 0;
  width = 0;
  height = 0;
  /** Replaces the circle or box. */
  polygon: Polygon | undefined = undefined;

  get isBox(): boolean {
    return this.radius < 0;
  }
}

const northwards = (from: number, to: number): number => EARTH_RADIUS_M * Math.abs(to * RADIANS - from * RADIANS);

/** Returns metres along the surface (haversine formula). */
export function distance(longitude1: number, latitude1: number, longitude2: number, latitude2: number): number {
  const v = sine((longitude2 * RADIANS - longitude1 * RADIANS) / 2);
  if (v === 0) return northwards(latitude1, latitude2);
  const from = latitude1 * RADIANS;
  const to = latitude2 * RADIANS;
  const u = sine((to - from) / 2);
  const part = u * u + cosine(from) * cosine(to) * v * v;
  // Rounding may exceed 1 on opposite sides of the earth.
  return 2 * EARTH_RADIUS_M * arcSine(Math.min(1, Math.sqrt(part)));
}

/** Returns metres from the centre; -1: outside. */
export function distanceWithin(area: Area, place: Place): number {
  const { longitude, latitude } = place;
  const { center, unitM, polygon } = area;
  if (polygon !== undefined)
    return polygon.contains(place) ? distance(center.longitude, center.latitude, longitude, latitude) : -1;
  if (area.isBox) {
    if (northwards(latitude, center.latitude) > (area.height * unitM) / 2) return -1;
    if (distance(longitude, latitude, center.longitude, latitude) > (area.width * unitM) / 2) return -1;
    return distance(center.longitude, center.latitude, longitude, latitude);
  }
  const found = distance(center.longitude, center.latitude, longitude, latitude);
  return found > area.radius * unitM ? -1 : found;
}

/** Requires an area smaller than a quarter of the earth. */
function boundsOf(area: Area): Bounds {
  const {
    center: { longitude, latitude },
    unitM,
  } = area;
  const height = unitM * (area.isBox ? area.height / 2 : area.radius);
  const width = unitM * (area.isBox ? area.width / 2 : area.radius);
  const up = height / EARTH_RADIUS_M / RADIANS;
  const edge = latitude < 0 ? latitude - up : latitude + up;
  const aside = width / EARTH_RADIUS_M / cosine(edge * RADIANS) / RADIANS;
  return { west: longitude - aside, east: longitude + aside, south: latitude - up, north: latitude + up };
}

/** Returns the number of halvings at which nine cells probably cover the area. */
function halvingsFor(radiusM: number, latitude: number): number {
  if (radiusM === 0) return HALVINGS_MAX;
  let halvings = -1;
  for (let reach = radiusM; reach < MERCATOR_MAX_M; reach *= 2) halvings++;
  if (Math.abs(latitude) > 66) halvings--;
  if (Math.abs(latitude) > 80) halvings--;
  return Math.min(HALVINGS_MAX, Math.max(1, halvings));
}

function neighbour({ column, row, halvings }: Cell, east: number, north: number): Cell {
  const mask = (1 << halvings) - 1;
  return {
    column: east === 0 ? column : (column + east) & mask,
    row: north === 0 ? row : (row + north) & mask,
    halvings,
  };
}

/** Returns whether the cells around the centre's don't reach the area's sides. */
function isTooSmall(cell: Cell, bounds: Bounds): boolean {
  const { halvings } = cell;
  return (
    southOf(neighbour(cell, 0, 1).row + 1, halvings) < bounds.north ||
    southOf(neighbour(cell, 0, -1).row, halvings) > bounds.south ||
    westOf(neighbour(cell, 1, 0).column + 1, halvings) < bounds.east ||
    westOf(neighbour(cell, -1, 0).column, halvings) > bounds.west
  );
}

/** Returns whether the cell and its neighbours cover the bounds without going around the earth. */
function covers({ column, row, halvings }: Cell, { west, east, south, north }: Bounds): boolean {
  return (
    westOf(column - 1, halvings) <= west &&
    westOf(column + 2, halvings) >= east &&
    southOf(row - 1, halvings) <= south &&
    southOf(row + 2, halvings) >= north
  );
}

const WORLD: readonly Cell[] = [0, 1].flatMap((column) => [0, 1].map((row) => ({ column, row, halvings: 1 })));

/** Steps to the east and north. */
const AROUND: ReadonlyArray<readonly [number, number]> = [
  [0, 1],
  [0, -1],
  [1, 0],
  [-1, 0],
  [1, 1],
  [-1, 1],
  [1, -1],
  [-1, -1],
];

/** Returns metres from the centre to the farthest point or corner. */
function reachOf({ center, polygon, isBox, radius, width, height, unitM }: Area): number {
  if (polygon === undefined)
    return (isBox ? Math.sqrt((width / 2) * (width / 2) + (height / 2) * (height / 2)) : radius) * unitM;
  const { west, east, south, north } = polygon.bounds;
  const to = (longitude: number, latitude: number): number =>
    distance(center.longitude, center.latitude, longitude, latitude);
  return Math.max(to(west, north), to(east, north), to(west, south), to(east, south));
}

/** Returns the cells in search order. */
export function cellsOf(area: Area, old: Old): readonly Cell[] {
  const { longitude } = area.center;
  // In an old log the centre of a polygon may be nearer to a pole than any cell.
  const latitude = Math.max(-LATITUDE_MAX, Math.min(LATITUDE_MAX, area.center.latitude));
  let halvings = halvingsFor(reachOf(area), latitude);
  let own = cellAt(longitude, latitude, halvings);
  const bounds = halvings > 1 ? (area.polygon?.bounds ?? boundsOf(area)) : undefined;
  if (bounds !== undefined && isTooSmall(own, bounds)) own = cellAt(longitude, latitude, --halvings);
  // The centre of a polygon that is wider than half the earth lies on the far side.
  if (area.polygon !== undefined && !covers(own, area.polygon.bounds) && !old.polygonMayExceedItsCells) return WORLD;
  const cells = [own];
  for (const [east, north] of AROUND) {
    if (bounds !== undefined && halvings > 1 && !isNeeded(own, bounds, east, north)) continue;
    const cell = neighbour(own, east, north);
    const last = cells.at(-1)!;
    // With two by two cells, both neighbours are the same.
    if (cells.length === 1 || last.column !== cell.column || last.row !== cell.row) cells.push(cell);
  }
  return cells;
}

/** Returns whether the area extends to this neighbour's side. */
function isNeeded({ column, row, halvings }: Cell, bounds: Bounds, east: number, north: number): boolean {
  if (north < 0 && southOf(row, halvings) < bounds.south) return false;
  if (north > 0 && southOf(row + 1, halvings) > bounds.north) return false;
  if (east < 0 && westOf(column, halvings) < bounds.west) return false;
  return !(east > 0 && westOf(column + 1, halvings) > bounds.east);
}
