import * as model from '../../../src/core/shapes/kms.ts';
import { createClient } from './client.ts';

export type * from '../../../src/core/shapes/kms.ts';

export const kms = createClient({ name: 'kms', protocol: 'json', model });
