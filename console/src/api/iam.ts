/** The console's client for the IAM API, with the API's types. */

import * as model from '../../../src/base/aws/shapes/iam.ts';
import { createClient } from './client.ts';

export type * from '../../../src/base/aws/shapes/iam.ts';

export const iam = createClient({ name: 'iam', protocol: 'query', model });
