/** Describes a lifecycle rule in words. */
import { childText, parseXml, writeXml } from '../api/xml.ts';
import { keyText } from '../components/key-text.ts';
import type { Rule } from './lifecycle-rules.ts';
import { countText } from './names.tsx';
import type { Versioning } from './versioning.ts';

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
function describeAction(element: Element, versioning: Versioning): string | undefined {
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
      return versioning === 'Off'
        ? 'No earlier versions are kept while versioning is off, so the settings for them have no effect.'
        : `Permanently delete earlier versions${when}.`;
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

export function describeRule(rule: Rule, versioning: Versioning = 'Unknown') {
  const element = parseXml(writeXml('Rule', rule));
  const conditions = describeConditions(element);
  return {
    isForAll: conditions.length === 0,
    scope: conditions.length === 0 ? 'All objects' : `Objects with ${conditions.join(' and ')}`,
    actions: [...element.children].flatMap((each) => describeAction(each, versioning) ?? []).join(' '),
  };
}
