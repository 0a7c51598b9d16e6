import * as model from '../../../src/core/shapes/iam.ts';
import { createClient } from './client.ts';

export type * from '../../../src/core/shapes/iam.ts';

export const iam = createClient({ name: 'iam', protocol: 'query', model });
