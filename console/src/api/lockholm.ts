import * as model from '../../../src/base/aws/shapes/lockholm.ts';
import { createClient } from './client.ts';

export type * from '../../../src/base/aws/shapes/lockholm.ts';

export const lockholm = createClient({ name: 'lockholm', protocol: 'json', model });
