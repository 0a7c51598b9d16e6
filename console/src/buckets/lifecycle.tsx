/** Shows a bucket's lifecycle rules in words. */
import { asList } from '../api/queries.ts';
import { children, childText } from '../api/s3.ts';
import { ResourceTable } from '../components/resource-table.tsx';
import { State } from '../components/state.tsx';
import { countText, keyText } from './names.tsx';
import { type BucketProps, useSetting } from './setting.tsx';

/** Describes the conditions among the children of a rule or of its filter. */
const describeConditions = (parent: Element): string[] =>
  [...parent.children].flatMap((element) => {
    const value = element.textContent;
    switch (element.localName) {
      case 'Filter':
      case 'And':
        return describeConditions(element);
      case 'Prefix':
        return value === '' ? [] : `prefix ${keyText(value)}`;
      case 'Tag':
        return `tag ${childText(element, 'Key')}=${childText(element, 'Value')}`;
      case 'ObjectSizeGreaterThan':
        return `more than ${countText(Number(value), 'byte')}`;
      case 'ObjectSizeLessThan':
        return `fewer than ${countText(Number(value), 'byte')}`;
      default:
        return [];
    }
  });

/** Describes a child of a rule, or returns undefined if that child is not an action. */
function describeAction(element: Element): string | undefined {
  const text = (name: string) => childText(element, name);
  const days = text('Days') ?? text('NoncurrentDays') ?? text('DaysAfterInitiation');
  const date = text('Date')?.slice(0, 'YYYY-MM-DD'.length);
  const newer = text('NewerNoncurrentVersions');
  const when = [
    days && ` after ${countText(Number(days), 'day')}`,
    date && ` from ${date}`,
    newer && `, except the newest ${newer}`,
  ].join('');
  const transition = `to ${text('StorageClass')}${when} (no effect on this server).`;
  switch (element.localName) {
    case 'Expiration':
      if (when !== '') return `Expire current versions${when}.`;
      return text('ExpiredObjectDeleteMarker') === 'true'
        ? 'Remove delete markers that hide no version.'
        : undefined;
    case 'NoncurrentVersionExpiration':
      return `Permanently delete earlier versions${when}.`;
    case 'AbortIncompleteMultipartUpload':
      return `Abort incomplete uploads${when}.`;
    case 'Transition':
      return `Move current versions ${transition}`;
    case 'NoncurrentVersionTransition':
      return `Move earlier versions ${transition}`;
    default:
      return undefined;
  }
}

function parseRule(rule: Element) {
  const conditions = describeConditions(rule);
  return {
    id: childText(rule, 'ID') ?? '',
    status: childText(rule, 'Status'),
    scope: conditions.length === 0 ? 'All objects' : `Objects with ${conditions.join(' and ')}`,
    actions: [...rule.children].flatMap((each) => describeAction(each) ?? []).join(' '),
  };
}

export function LifecycleRules({ bucket }: BucketProps) {
  const query = useSetting(bucket, 'lifecycle', ({ xml }) => children(xml, 'Rule').map(parseRule));
  return (
    <ResourceTable
      title="Lifecycle rules"
      description={
        'They delete objects automatically. To change them, use "aws s3api put-bucket-lifecycle-configuration".'
      }
      list={asList(query, (rules) => rules)}
      idOf={({ id }) => id}
      columns={[
        { header: 'Name', value: ({ id }) => id },
        { header: 'Status', cell: ({ status }) => <State value={status} /> },
        {
          header: 'Applies to',
          value: ({ scope }) => scope,
          cell: ({ scope }) => <div className="wide-cell">{scope}</div>,
        },
        { header: 'Actions', cell: ({ actions }) => <div className="wide-cell">{actions}</div> },
      ]}
      empty="This bucket has no lifecycle rules."
    />
  );
}
