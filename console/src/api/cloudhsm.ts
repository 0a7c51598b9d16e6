import * as model from '../../../src/core/shapes/cloudhsmv2.ts';
import { createClient } from './client.ts';

export type * from '../../../src/core/shapes/cloudhsmv2.ts';

export const cloudhsm = createClient({ name: 'cloudhsm', command: 'cloudhsmv2', protocol: 'json', model });
