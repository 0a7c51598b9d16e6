/** The shapes that several topics of the API `lockholm` share. */
import { doc } from '../../declare-api.ts';
import { listOf, text } from '../../operator-shapes.ts';

export const name = { ...text, min: 1, max: 2048 };
export const hostName = { ...text, min: 1, max: 256 };
export const pageToken = doc(name, 'From the previous page.');
const jurisdictionName = { ...text, min: 1, max: 64 };
export const jurisdictionNames = { ...listOf(jurisdictionName), max: 8 };
