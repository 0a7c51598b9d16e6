import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { parseXml, writeXml } from '../../../src/platform/api/rest-xml/xml.ts';

const read = (document: string | Buffer) => parseXml(Buffer.from(document), 'a');
const key = (inner: string): string | undefined => read(`<a><Key>${inner}</Key></a>`).one('Key')?.text;

test('parsing preserves every character of a text', () => {
  const texts: readonly [xml: string, text: string][] = [
    [' report.txt ', ' report.txt '],
    ['\n a\n ', '\n a\n '],
    ['it&#39;s &#34;&amp;&lt;&gt;&apos;&quot;', 'it\'s "&<>\'"'],
    ['a&#10;b&#13;c&#9;d&#xD;&#xA;', 'a\nb\rc\td\r\n'],
    ['&amp;#39;', '&#39;'],
    ['<![CDATA[<b> & ]]>c<!-- no -->d', '<b> & cd'],
    // Line ends that are no references become LF (XML 1.0, section 2.11).
    ['a\r\nb\rc', 'a\nb\nc'],
    ['&#x1F600;😀', '😀😀'],
    ['', ''],
  ];
  for (const [xml, text] of texts) assert.equal(key(xml), text, xml);
});

test('input that is not XML 1.0, or has a document type, is malformed', () => {
  const wrong = [
    '',
    'text',
    '<b/>',
    '<a>',
    '<a/><a/>',
    '<a><Key>x</a></Key>',
    '<a><Key>\u0001</Key></a>',
    '<a><Key>&#1;</Key></a>',
    '<a><Key>&#xFFFF;</Key></a>',
    '<?xml version="1.1"?><a><Key>&#1;</Key></a>',
    '<a><Key>&unknown;</Key></a>',
    '<a><Key>&#39</Key></a>',
    '<a><Key>a & b</Key></a>',
    '<!DOCTYPE a><a/>',
    '<!DOCTYPE a [<!ENTITY e "x">]><a>&e;</a>',
    '<?xml version="1.0" encoding="ISO-8859-1"?><a/>',
    Buffer.from('<a><Key>\xfc</Key></a>', 'latin1'),
    Buffer.from('<a/>', 'utf16le'),
    '<x:a/>',
    `${'<a>'.repeat(100)}${'</a>'.repeat(100)}`,
  ];
  for (const document of wrong)
    assert.throws(() => read(document), { code: 'MalformedXML' }, String(document).slice(0, 60));
});

test('unexpected or repeated child elements are malformed', () => {
  const node = read(
    '\ufeff<?xml version="1.0" encoding="utf-8"?>\n<s:a xmlns:s="urn:x">\n <s:b> 1 </s:b>\n <c/><c/></s:a>',
  );
  assert.equal(node.only('b', 'c').one('b')?.token, '1');
  assert.equal(node.all('c').length, 2);
  assert.equal(node.one('d'), undefined);
  const malformed = { code: 'MalformedXML' };
  assert.throws(() => node.one('c'), malformed);
  assert.throws(() => node.only('b'), malformed);
  assert.throws(() => node.text, malformed);
  assert.throws(() => read('<a>text<b/></a>').only('b'), malformed);
});

test('values survive writing and parsing', async () => {
  const text = fc
    .string({ unit: 'binary' })
    .filter((each) => !/[^\t\n\r -\ud7ff\ue000-\ufffd\u{10000}-\u{10ffff}]/u.test(each));
  await fc.assert(
    fc.property(text, (Key) =>
      assert.equal(parseXml(Buffer.from(writeXml('a', { Key })), 'a').one('Key')?.text, Key),
    ),
  );
});

test('line ends and characters invalid in XML 1.0 are written as character references', () => {
  const written = writeXml(
    'a',
    { Key: ['\u0001\u001f\ufffe', 'a\r\n\tb', '<&">'], '@x': '"<', none: undefined, empty: '' },
    'urn:n',
  );
  assert.equal(
    written,
    '<?xml version="1.0" encoding="UTF-8"?>\n<a xmlns="urn:n" x="&quot;&lt;"><Key>&#x1;&#x1F;&#xFFFE;</Key>' +
      '<Key>a&#xD;&#10;&#x9;b</Key><Key>&lt;&amp;&quot;&gt;</Key><empty/></a>',
  );
});
