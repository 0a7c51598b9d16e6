import * as model from '../../../src/core/shapes/lockholm.ts';
import { createClient } from './client.ts';

export type * from '../../../src/core/shapes/lockholm.ts';

export const lockholm = createClient({ name: 'lockholm', protocol: 'json', model });
