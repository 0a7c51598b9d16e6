/** Parses the access control list (ACL) of a request: a canned ACL, grant headers, or an XML document. */
import type { HttpHead } from '@lockholm/base/net/http-head';
import { RestXmlError } from '@lockholm/platform/api/rest-xml/error';
import { malformedXml, parseXml, type XmlNode } from '@lockholm/platform/api/rest-xml/xml';
import { invalidArgument, invalidRequest } from '../../errors.ts';

export const ACL = 'x-amz-acl';
const GRANT = 'x-amz-grant-';
const cannedLists = [
  'private',
  'public-read',
  'public-read-write',
  'authenticated-read',
  'aws-exec-read',
  'log-delivery-write',
  'bucket-owner-read',
  'bucket-owner-full-control',
];
const permissions = ['FULL_CONTROL', 'WRITE', 'WRITE_ACP', 'READ', 'READ_ACP'];

export interface RequestedAcl {
  /** The name of a predefined ("canned") ACL, such as `private`. */
  readonly canned: string | undefined;
  readonly grants: readonly Grant[];
}

interface Grant {
  readonly permission: string;
  /** The id of an account, the URI of a group, or an email address. */
  readonly grantee: string;
}

/** Whether the lowercase header name is `x-amz-acl` or a grant header. */
export const isAclHeader = (name: string): boolean => name === ACL || name.startsWith(GRANT);

/**
 * Returns the ACL in the headers, if any. An empty `x-amz-acl` counts as absent. Throws InvalidArgument or
 * InvalidRequest.
 */
export function aclInHeaders({ names, values }: HttpHead): RequestedAcl | undefined {
  const found = names
    .flatMap((name, i) => (isAclHeader(name) ? [[name, values[i] ?? ''] as const] : []))
    .filter(([name, value]) => name !== ACL || value !== '');
  if (found.length === 0) return undefined;
  const canned = found.find(([name]) => name === ACL)?.[1];
  if (canned !== undefined && !cannedLists.includes(canned)) throw invalidArgument('', ACL, canned);
  const grants = found.filter(([name]) => name !== ACL);
  if (canned !== undefined && grants.length > 0)
    throw invalidRequest('Specifying both Canned ACLs and Header Grants is not allowed');
  return { canned, grants: grants.flatMap(parseGrants) };
}

/** Parses a comma-separated list of `id="..."`, `uri="..."` and `emailAddress="..."`. */
function parseGrants([name, value]: readonly [string, string]): readonly Grant[] {
  const permission = name.slice(GRANT.length).replaceAll('-', '_').toUpperCase();
  return value.split(',').map((each) => {
    const [, quoted, plain = ''] = GRANTEE.exec(each.trim()) ?? [];
    const grantee = quoted ?? plain;
    if (grantee === '' || !permissions.includes(permission))
      throw invalidArgument('Argument format not recognized', name, value);
    return { permission, grantee };
  });
}

const GRANTEE = /^(?:id|uri|emailAddress)\s*=\s*(?:"([^"]+)"|([^"\s][^"]*))$/i;

/**
 * Returns the ACL of PutBucketAcl or PutObjectAcl. Throws unless either the headers or the body have a valid
 * one.
 */
export function requestedAcl(head: HttpHead, body: Buffer): RequestedAcl {
  const inHeaders = aclInHeaders(head);
  if (inHeaders !== undefined && body.length > 0)
    throw new RestXmlError(400, 'UnexpectedContent', 'This request does not support content');
  if (inHeaders !== undefined) return inHeaders;
  if (body.length === 0)
    throw new RestXmlError(400, 'MissingSecurityHeader', 'Your request was missing a required header', {
      elements: { MissingHeaderName: ACL },
    });
  try {
    return parseDocument(parseXml(body, 'AccessControlPolicy'));
  } catch {
    throw new RestXmlError(400, 'MalformedACLError', malformedXml().message);
  }
}

/** Throws if the document does not match S3's schema. */
function parseDocument(document: XmlNode): RequestedAcl {
  const list = document.only('Owner', 'AccessControlList').one('AccessControlList');
  const owner = document.one('Owner')?.only('ID', 'DisplayName').one('ID');
  if (list === undefined || owner === undefined) throw malformedXml();
  return { canned: undefined, grants: list.only('Grant').all('Grant').map(parseGrant) };
}

function parseGrant(grant: XmlNode): Grant {
  const to = grant.only('Grantee', 'Permission').one('Grantee');
  const grantee = (to?.one('ID') ?? to?.one('URI') ?? to?.one('EmailAddress'))?.token;
  const permission = grant.one('Permission')?.token ?? '';
  if (grantee === undefined || !permissions.includes(permission)) throw malformedXml();
  return { permission, grantee };
}
