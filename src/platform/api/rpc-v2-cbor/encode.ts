/**
 * Encodes responses of the Smithy RPC v2 CBOR protocol, with encoders compiled from the operation's output
 * shape (its schema in AWS's model of the API). Absent members are left out.
 */

import type { Shape } from '@lockholm/base/aws/shape';
import { encode, Tagged } from 'cborg';
import { EPOCH_TAG } from './decode.ts';

type Convert = (value: unknown) => unknown;

/** Returns an encoder for the shape. Timestamps are converted from milliseconds to tagged epoch seconds. */
export function compileOutput(shape: Shape): (value: unknown) => Buffer {
  const convert = compile(shape);
  return (value) => toCbor(convert(value));
}

/** Encodes a value without a shape, omitting undefined properties. */
export const toCbor = (value: unknown): Buffer =>
  Buffer.from(encode(value, { ignoreUndefinedProperties: true }));

function compile(shape: Shape): Convert {
  switch (shape.type) {
    case 'timestamp':
      return (value) => new Tagged(EPOCH_TAG, (value as number) / 1000);
    case 'list': {
      const member = compile(shape.member);
      return (value) => (value as readonly unknown[]).map(member);
    }
    case 'map': {
      const member = compile(shape.value);
      return (value) => new Map(Object.entries(value as object).map(([key, item]) => [key, member(item)]));
    }
    case 'structure': {
      const members = Object.entries(shape.members).map(([name, member]) => [name, compile(member)] as const);
      return (value) => {
        const fields = value as Readonly<Record<string, unknown>>;
        const present = members.filter(([name]) => fields[name] !== undefined && fields[name] !== null);
        return new Map(present.map(([name, convert]) => [name, convert(fields[name])]));
      };
    }
    default:
      return (value) => value;
  }
}
