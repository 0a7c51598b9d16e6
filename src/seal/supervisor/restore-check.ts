/** Tells a restore whether the server will start with the seal that the operator has named. */

import { existsSync } from 'node:fs';
import { SealError } from '../../engine/seal/error.ts';
import { loadSeal, openByFile } from '../../engine/seal/file.ts';
import { opensDomainState } from '../../engine/seal/opens-domain.ts';
import type { SealedPoint } from '../state.ts';
import { retiredPath } from './server-seal.ts';

/** Throws SealError if the seal does not open the point. It need not exist yet, because a restore does not use it. */
export function requireSealOpens(path: string, point: SealedPoint): void {
  if (!existsSync(path) || opens(path, point)) return;
  const current = path.replace(/\.generation-\d+$/, '');
  const right = [current, retiredPath(current, point.generation)].find(
    (other) => existsSync(other) && opens(other, point),
  );
  const advice =
    right === undefined
      ? `Name generation ${point.generation} of the seal of its server with --seal`
      : `${right} does: name it with --seal`;
  throw new SealError(
    'refused',
    `${path} does not open the point of ${new Date(point.time).toISOString()}. ${advice}. Nothing was changed.`,
  );
}

/** A seal without a file slot is judged by its generation, so that a restore needs no custodians or devices. */
function opens(path: string, { generation, time, domainState }: SealedPoint): boolean {
  const { seal } = loadSeal(path);
  if (seal.slots.some(({ kind }) => kind === 'file')) return opensDomainState(openByFile(seal), domainState);
  const isRotating = (seal.rotated ?? 0) <= time;
  return seal.generation === generation || (isRotating && seal.generation === generation + 1);
}
