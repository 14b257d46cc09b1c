// Polygon of GEOSEARCH BYPOLYGON. Its edges are straight in longitude and latitude, and distances count from the mean
// of its vertices on the sphere, as in Valkey.
//
// What must hold: stored results depend on it, so all arithmetic is exactly defined.
import { arcTangentOfRatio } from '../../base/circular.ts';
import { cosine, sine } from '../../base/trigonometry.ts';
import type { Old } from '../../old/old.ts';
import { LATITUDE_MAX, type Place } from './cells.ts';

export const RADIANS = Math.PI / 180;

/** Sides in degrees. */
export interface Bounds {
  readonly west: number;
  readonly east: number;
  readonly south: number;
  readonly north: number;
}

export class Polygon {
  readonly #longitudes: Float64Array;
  readonly #latitudes: Float64Array;
  readonly bounds: Bounds;

  constructor(longitudes: Float64Array, latitudes: Float64Array) {
    this.#longitudes = longitudes;
    this.#latitudes = latitudes;
    this.bounds = {
      west: longitudes.reduce((a, b) => Math.min(a, b)),
      east: longitudes.reduce((a, b) => Math.max(a, b)),
      south: latitudes.reduce((a, b) => Math.min(a, b)),
      north: latitudes.reduce((a, b) => Math.max(a, b)),
    };
  }

  /**
   * Sets `center` to the direction of the sum of the vertices' unit vectors. If that is nearer to a pole than any place,
   * takes the middle of the bounds.
   */
  locateCenter(center: Place, old: Old): void {
    let [x, y, z] = [0, 0, 0];
    this.#longitudes.forEach((degrees, i) => {
      const longitude = degrees * RADIANS;
      const latitude = this.#latitudes[i]! * RADIANS;
      x += cosine(latitude) * cosine(longitude);
      y += cosine(latitude) * sine(longitude);
      z += sine(latitude);
    });
    center.longitude = arcTangentOfRatio(y, x) / RADIANS;
    center.latitude = arcTangentOfRatio(z, Math.sqrt(x * x + y * y)) / RADIANS;
    if (Math.abs(center.latitude) <= LATITUDE_MAX || old.polygonCenterMayBePole) return;
    const { west, east, south, north } = this.bounds;
    center.longitude = (west + east) / 2;
    center.latitude = (south + north) / 2;
  }

  /** Returns whether a ray from the place to the east crosses an odd number of edges. */
  contains({ longitude, latitude }: Place): boolean {
    if (latitude < this.bounds.south || latitude > this.bounds.north) return false;
    const [xs, ys] = [this.#longitudes, this.#latitudes];
    let isInside = false;
    for (let from = 0, to = xs.length - 1; from < xs.length; to = from++) {
      if (ys[from]! > latitude === ys[to]! > latitude) continue;
      const crossing = ((xs[to]! - xs[from]!) * (latitude - ys[from]!)) / (ys[to]! - ys[from]!) + xs[from]!;
      if (longitude < crossing) isInside = !isInside;
    }
    return isInside;
  }
}
