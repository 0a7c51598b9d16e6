import * as model from '../../../src/core/shapes/sts.ts';
import { createClient } from './client.ts';

export type * from '../../../src/core/shapes/sts.ts';

export const sts = createClient({ name: 'sts', protocol: 'query', model });
