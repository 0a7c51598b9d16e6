/**
 * Parses a bucket's analytics, Intelligent-Tiering and metrics configurations (S3 API reference,
 * "PutBucketAnalyticsConfiguration" and related operations). They concern only cost and performance on AWS,
 * so they have no effect here. Each is validated, and stored in the bucket's database row as the XML elements
 * that the Get operation returns.
 */
import { malformedXml, type XmlElement, type XmlNode } from '@lockholm/platform/api/rest-xml/xml';
import { invalidArgument } from '../../errors.ts';
import { objectTagLimit, parseTagList } from '../tags.ts';

export type ConfigurationKind = 'Analytics' | 'IntelligentTiering' | 'Metrics';
export type CostConfiguration = XmlElement & { readonly Id: string };
/** A bucket's configurations, by kind. Each list is sorted by id. */
export type CostConfigurations = { readonly [Kind in ConfigurationKind]?: readonly CostConfiguration[] };

const ID_MAX = 64;
const TIER_DAYS_MAX = 730;
/** The minimum number of days for each archive tier. */
const leastDays = new Map([
  ['ARCHIVE_ACCESS', 90],
  ['DEEP_ARCHIVE_ACCESS', 180],
]);

const parsers: Readonly<Record<ConfigurationKind, (document: XmlNode) => XmlElement>> = {
  Analytics: (document) => ({
    ...parseFilter(document.only('Id', 'Filter', 'StorageClassAnalysis'), ['Prefix']),
    StorageClassAnalysis: parseAnalysis(required(document, 'StorageClassAnalysis')),
  }),
  IntelligentTiering: (document) => ({
    ...parseFilter(document.only('Id', 'Filter', 'Status', 'Tiering'), ['Prefix']),
    Status: oneOf(document, 'Status', ['Enabled', 'Disabled']),
    Tiering: parseTiers(document.all('Tiering')),
  }),
  Metrics: (document) => parseFilter(document.only('Id', 'Filter'), ['Prefix', 'AccessPointArn']),
};

/**
 * Parses a configuration, whose `Id` must equal the request's `id`. Throws MalformedXML or InvalidArgument.
 */
export function parseConfiguration(
  kind: ConfigurationKind,
  id: string,
  document: XmlNode,
): CostConfiguration {
  if (required(document, 'Id').text !== id) throw malformedXml();
  if (id.length > ID_MAX)
    throw invalidArgument(`ID length should not exceed allowed limit of ${ID_MAX}`, 'id', id);
  return { Id: id, ...parsers[kind](document) };
}

function required(parent: XmlNode, name: string): XmlNode {
  const node = parent.one(name);
  if (node === undefined) throw malformedXml();
  return node;
}

function oneOf(parent: XmlNode, name: string, values: readonly string[]): string {
  const { token } = required(parent, name);
  if (!values.includes(token)) throw malformedXml();
  return token;
}

/** Returns the text of each of the named children that is present. */
const textsOf = (parent: XmlNode, names: readonly string[]): XmlElement =>
  Object.fromEntries(names.flatMap((name) => (parent.one(name) ? [[name, parent.one(name)?.text]] : [])));

/**
 * Parses a filter: one condition, or several within `And`. `texts` lists the allowed conditions other than
 * tags.
 */
function parseFilter(document: XmlNode, texts: readonly string[]): XmlElement {
  const names = ['And', 'Tag', ...texts];
  const filter = document.one('Filter')?.only(...names);
  if (filter === undefined) return {};
  if (names.flatMap((name) => filter.all(name)).length > 1) throw malformedXml();
  const and = filter.one('And')?.only('Tag', ...texts);
  const tags = parseTagList((and ?? filter).all('Tag'), objectTagLimit);
  const conditions = {
    ...textsOf(and ?? filter, texts),
    Tag: Object.entries(tags).map(([Key, Value]) => ({ Key, Value })),
  };
  return { Filter: and ? { And: conditions } : conditions };
}

function parseAnalysis(analysis: XmlNode): XmlElement {
  const exported = analysis.only('DataExport').one('DataExport')?.only('OutputSchemaVersion', 'Destination');
  if (exported === undefined) return {};
  const texts = ['BucketAccountId', 'Bucket', 'Prefix'];
  const destination = required(exported, 'Destination').only('S3BucketDestination');
  const bucket = required(destination, 'S3BucketDestination').only('Format', ...texts);
  const arn = required(bucket, 'Bucket').text;
  if (!/^arn:[a-z-]+:s3:::./.test(arn)) throw invalidArgument('Invalid bucket ARN.', 'Bucket', arn);
  return {
    DataExport: {
      OutputSchemaVersion: oneOf(exported, 'OutputSchemaVersion', ['V_1']),
      Destination: {
        S3BucketDestination: { Format: oneOf(bucket, 'Format', ['CSV']), ...textsOf(bucket, texts) },
      },
    },
  };
}

function parseTiers(nodes: readonly XmlNode[]): readonly XmlElement[] {
  const tiers = nodes.map((node) => {
    const AccessTier = oneOf(node.only('AccessTier', 'Days'), 'AccessTier', [...leastDays.keys()]);
    const Days = required(node, 'Days').token;
    if (!/^[0-9]{1,9}$/.test(Days)) throw malformedXml();
    const least = leastDays.get(AccessTier) ?? 0;
    const refuse = (bound: string) =>
      invalidArgument(`Days specified in ${AccessTier} tier should not be ${bound}`, 'Days', Days);
    if (Number(Days) < least) throw refuse(`less than ${least}`);
    if (Number(Days) > TIER_DAYS_MAX) throw refuse(`more than ${TIER_DAYS_MAX}`);
    return { AccessTier, Days };
  });
  if (tiers.length === 0 || new Set(tiers.map(({ AccessTier }) => AccessTier)).size < tiers.length)
    throw malformedXml();
  return tiers;
}
