/**
 * Parses, validates and formats a bucket's lifecycle configuration (S3 user guide, "Lifecycle configuration
 * elements"). lifecycle-runner.ts applies the rules.
 */
import { DAY_MS, parseIsoDate } from '@lockholm/base/clock';
import { randomBytes } from '@lockholm/base/crypto/random';
import { malformedXml, type XmlElement, type XmlNode } from '@lockholm/platform/api/rest-xml/xml';
import { invalidArgument, invalidRequest } from '../../errors.ts';
import { objectTagLimit, parseTagList, type Tags } from '../tags.ts';
import { checkTransitions, type Transition } from './transitions.ts';

/** Selects the objects of a rule. An object must meet all conditions. */
interface LifecycleFilter {
  readonly prefix?: string;
  readonly tags?: Tags;
  /**
   * The order in which the client listed the tags, if there are several. It is needed because the database
   * sorts `tags`, and Terraform waits until it reads the tags back in its own order.
   */
  readonly tagOrder?: readonly string[];
  /** The object must be larger than `over` bytes and smaller than `under` bytes. */
  readonly over?: number;
  readonly under?: number;
  /** Whether the document had the conditions within `And`. */
  readonly and?: true;
}

export interface LifecycleRule {
  readonly id: string;
  readonly isEnabled: boolean;
  /** Absent if the rule uses the older `Prefix` element instead of `Filter`. */
  readonly filter?: LifecycleFilter;
  readonly prefix?: string;
  /**
   * When current versions expire. `date` is in milliseconds since the epoch. `markers` removes delete markers
   * that have no older versions left.
   */
  readonly expires?: { readonly days: number } | { readonly date: number } | { readonly markers: boolean };
  /** Noncurrent versions expire after `days` days, except for the `newer` most recent ones. */
  readonly noncurrent?: { readonly days?: number; readonly newer?: number };
  /** The number of days after which an incomplete upload is aborted. */
  readonly abandoned?: number;
  /** The transitions of current and of noncurrent versions, which have no effect. */
  readonly transitions?: readonly Transition[];
  readonly noncurrentTransitions?: readonly Transition[];
}

export interface Lifecycle {
  readonly rules: readonly LifecycleRule[];
  readonly minimumSize: MinimumSize;
}

/** Settings for the minimum object size of storage class transitions. The first is the default. */
export const minimumSizes = ['all_storage_classes_128K', 'varies_by_storage_class'] as const;
export type MinimumSize = (typeof minimumSizes)[number];
export const MINIMUM_SIZE = 'x-amz-transition-default-minimum-object-size';

const RULES_MAX = 1000;
const ID_MAX = 255;
const NEWER_MAX = 100;
/** The XML elements for transitions between storage classes. */
const TRANSITIONS = ['Transition', 'NoncurrentVersionTransition'];

/** Parses the body of PutBucketLifecycleConfiguration. Throws ServiceError for invalid rules. */
export function parseLifecycle(document: XmlNode): readonly LifecycleRule[] {
  const rules = document.only('Rule').all('Rule').map(parseRule);
  if (rules.length === 0 || rules.length > RULES_MAX) throw malformedXml();
  if (new Set(rules.map(({ id }) => id)).size < rules.length)
    throw invalidArgument('Rule ID must be unique. Found same ID for more than one rule', 'ID');
  return rules;
}

function parseRule(node: XmlNode): LifecycleRule {
  const actions = ['Expiration', 'NoncurrentVersionExpiration', 'AbortIncompleteMultipartUpload'];
  node.only('ID', 'Status', 'Prefix', 'Filter', ...actions, ...TRANSITIONS);
  const status = node.one('Status')?.token;
  if (status !== 'Enabled' && status !== 'Disabled') throw malformedXml();
  const filter = node.one('Filter');
  const prefix = node.one('Prefix')?.text;
  if ((filter === undefined) === (prefix === undefined)) throw malformedXml();
  const id = node.one('ID')?.token || randomBytes(16).toString('hex');
  if (id.length > ID_MAX)
    throw invalidArgument(`ID length should not exceed allowed limit of ${ID_MAX}`, 'ID', id);
  const [expires, noncurrent, abandoned] = actions.map((name) => node.one(name));
  const transitions = node.all('Transition').map(parseTransition);
  const noncurrentTransitions = node.all('NoncurrentVersionTransition').map(parseNoncurrentTransition);
  const rule = {
    id,
    isEnabled: status === 'Enabled',
    ...(filter && { filter: parseFilter(filter) }),
    ...(prefix !== undefined && { prefix }),
    ...(expires && { expires: parseExpiration(expires) }),
    ...(noncurrent && { noncurrent: parseNoncurrent(noncurrent) }),
    ...(transitions.length > 0 && { transitions }),
    ...(noncurrentTransitions.length > 0 && { noncurrentTransitions }),
    ...(abandoned && {
      abandoned: parseDays(
        abandoned.only('DaysAfterInitiation').one('DaysAfterInitiation'),
        'DaysAfterInitiation',
        'AbortIncompleteMultipartUpload',
      ),
    }),
  };
  checkRule(rule);
  return rule;
}

function checkRule(rule: LifecycleRule): void {
  const { filter, expires, noncurrent, abandoned, transitions, noncurrentTransitions } = rule;
  if ((expires ?? noncurrent ?? abandoned ?? transitions ?? noncurrentTransitions) === undefined)
    throw invalidRequest('At least one action needs to be specified in a rule.');
  checkTransitions('current', transitions ?? [], expires && 'markers' in expires ? undefined : expires);
  const days = noncurrent?.days;
  checkTransitions('noncurrent', noncurrentTransitions ?? [], days === undefined ? days : { days });
  if (filter?.tags === undefined) return;
  if (abandoned !== undefined)
    throw invalidRequest('AbortIncompleteMultipartUpload cannot be specified with Tags.');
  if (expires !== undefined && 'markers' in expires)
    throw invalidRequest('ExpiredObjectDeleteMarker cannot be specified with Tags.');
}

const CONDITIONS = ['Prefix', 'Tag', 'ObjectSizeGreaterThan', 'ObjectSizeLessThan'];

function parseFilter(node: XmlNode): LifecycleFilter {
  const and = node.only('And', ...CONDITIONS).one('And');
  if (and === undefined) {
    const conditions = parseConditions(node);
    if (Object.keys(conditions).length > 1 || node.all('Tag').length > 1) throw malformedXml();
    return conditions;
  }
  if (CONDITIONS.some((name) => node.one(name) !== undefined)) throw malformedXml();
  const conditions = parseConditions(and.only(...CONDITIONS));
  if (Object.keys(conditions).length === 0) throw malformedXml();
  return { ...conditions, and: true };
}

function parseConditions(node: XmlNode): LifecycleFilter {
  const prefix = node.one('Prefix')?.text;
  const over = node.one('ObjectSizeGreaterThan')?.token;
  const under = node.one('ObjectSizeLessThan')?.token;
  const tags = node.all('Tag');
  const keys = tags.map((tag) => tag.one('Key')?.text ?? '');
  if (new Set(keys).size < keys.length) throw invalidRequest('Duplicate Tag Keys are not allowed.');
  return {
    ...(prefix !== undefined && { prefix }),
    ...(tags.length > 0 && { tags: parseTagList(tags, objectTagLimit) }),
    ...(tags.length > 1 && { tagOrder: keys }),
    ...(over !== undefined && { over: parseCount(over) }),
    ...(under !== undefined && { under: parseCount(under) }),
  };
}

function parseExpiration(node: XmlNode): NonNullable<LifecycleRule['expires']> {
  node.only('Days', 'Date', 'ExpiredObjectDeleteMarker');
  const days = node.one('Days');
  const date = node.one('Date')?.token;
  const markers = node.one('ExpiredObjectDeleteMarker')?.token;
  if ([days, date, markers].filter((each) => each !== undefined).length !== 1) throw malformedXml();
  if (days !== undefined) return { days: parseDays(days, 'Days', 'Expiration') };
  if (markers !== undefined) return { markers: parseBoolean(markers) };
  return { date: parseDate(date ?? '') };
}

function parseDate(text: string): number {
  const time = parseIsoDate(text);
  if (time === undefined) throw malformedXml();
  if (time % DAY_MS !== 0) throw invalidArgument("'Date' must be at midnight GMT", 'Date', text);
  return time;
}

function parseBoolean(text: string): boolean {
  if (text !== 'true' && text !== 'false') throw malformedXml();
  return text === 'true';
}

function parseNoncurrent(node: XmlNode): NonNullable<LifecycleRule['noncurrent']> {
  node.only('NoncurrentDays', 'NewerNoncurrentVersions');
  const days = node.one('NoncurrentDays');
  const newer = parseNewer(node);
  if (days === undefined && newer === undefined) throw malformedXml();
  return {
    ...(days && { days: parseDays(days, 'NoncurrentDays', 'NoncurrentVersionExpiration') }),
    ...(newer !== undefined && { newer }),
  };
}

function parseNewer(node: XmlNode): number | undefined {
  const newer = node.one('NewerNoncurrentVersions')?.token;
  const count = newer === undefined ? undefined : parseCount(newer);
  if (count !== undefined && (count === 0 || count > NEWER_MAX))
    throw invalidArgument(
      `'NewerNoncurrentVersions' must be between 1 and ${NEWER_MAX}`,
      'NewerNoncurrentVersions',
      newer,
    );
  return count;
}

function parseTransition(node: XmlNode): Transition {
  const storageClass = node.only('Days', 'Date', 'StorageClass').one('StorageClass')?.token ?? '';
  const days = node.one('Days')?.token;
  const date = node.one('Date')?.token;
  if ((days === undefined) === (date === undefined)) throw malformedXml();
  return {
    storageClass,
    ...(days === undefined ? { date: parseDate(date ?? '') } : { days: parseCount(days) }),
  };
}

function parseNoncurrentTransition(node: XmlNode): Transition {
  const newer = parseNewer(node.only('NoncurrentDays', 'NewerNoncurrentVersions', 'StorageClass'));
  return {
    storageClass: node.one('StorageClass')?.token ?? '',
    days: parseCount(node.one('NoncurrentDays')?.token ?? ''),
    ...(newer !== undefined && { newer }),
  };
}

function parseDays(node: XmlNode | undefined, name: string, action: string): number {
  const days = node === undefined ? undefined : Number(/^-?[0-9]{1,9}$/.exec(node.token)?.[0]);
  if (days === undefined || Number.isNaN(days)) throw malformedXml();
  if (days <= 0)
    throw invalidArgument(`'${name}' for ${action} action must be a positive integer`, name, String(days));
  return days;
}

function parseCount(text: string): number {
  if (!/^[0-9]{1,15}$/.test(text)) throw malformedXml();
  return Number(text);
}

/** Returns the body of a GetBucketLifecycleConfiguration response. */
export const lifecycleXml = (rules: readonly LifecycleRule[]): XmlElement => ({
  Rule: rules.map(({ id, isEnabled, filter, prefix, expires, noncurrent, abandoned, ...rule }) => ({
    ...(expires && { Expiration: expirationXml(expires) }),
    ID: id,
    ...(prefix !== undefined && { Prefix: prefix }),
    ...(filter && { Filter: filter.and ? { And: filterXml(filter) } : filterXml(filter) }),
    Status: isEnabled ? 'Enabled' : 'Disabled',
    Transition: rule.transitions?.map((each) => transitionXml(each, 'Days')),
    NoncurrentVersionTransition: rule.noncurrentTransitions?.map((each) =>
      transitionXml(each, 'NoncurrentDays'),
    ),
    ...(noncurrent && {
      NoncurrentVersionExpiration: {
        ...(noncurrent.days !== undefined && { NoncurrentDays: String(noncurrent.days) }),
        ...(noncurrent.newer !== undefined && { NewerNoncurrentVersions: String(noncurrent.newer) }),
      },
    }),
    ...(abandoned !== undefined && {
      AbortIncompleteMultipartUpload: { DaysAfterInitiation: String(abandoned) },
    }),
  })),
});

const transitionXml = (transition: Transition, daysName: string): XmlElement => ({
  ...('days' in transition ? { [daysName]: String(transition.days) } : expirationXml(transition)),
  NewerNoncurrentVersions: transition.newer?.toString(),
  StorageClass: transition.storageClass,
});

function expirationXml(expires: NonNullable<LifecycleRule['expires']>): XmlElement {
  if ('days' in expires) return { Days: String(expires.days) };
  if ('date' in expires) return { Date: new Date(expires.date).toISOString() };
  return { ExpiredObjectDeleteMarker: String(expires.markers) };
}

const filterXml = ({ prefix, tags = {}, tagOrder, over, under }: LifecycleFilter): XmlElement => ({
  ...(prefix !== undefined && { Prefix: prefix }),
  Tag: (tagOrder ?? Object.keys(tags)).map((Key) => ({ Key, Value: tags[Key] })),
  ...(over !== undefined && { ObjectSizeGreaterThan: String(over) }),
  ...(under !== undefined && { ObjectSizeLessThan: String(under) }),
});
