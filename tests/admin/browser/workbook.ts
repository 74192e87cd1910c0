/** A workbook in the form that Excel saves: deflated parts, shared and rich texts, dates as styled numbers, formulas with their results. */
import { crc32, deflateRawSync } from "node:zlib";

const HEAD = '<?xml version="1.0" encoding="UTF-8" standalone="yes"?>\r\n';
const SCHEMAS = "http://schemas.openxmlformats.org";
const MAIN = `xmlns="${SCHEMAS}/spreadsheetml/2006/main"`;
const EXTENSIONS = `xmlns:mc="${SCHEMAS}/markup-compatibility/2006" mc:Ignorable="x14ac" xmlns:x14ac="http://schemas.microsoft.com/office/spreadsheetml/2009/9/ac"`;

const STRINGS = [
  ...["id", "name", "zip", "since", "seen", "price", "gross", "paid", "Müller &amp; Söhne", "04009"].map((text) => `<t>${text}</t>`),
  '<r><rPr><b/><sz val="11"/></rPr><t>two</t></r><r><rPr><sz val="11"/></rPr><t xml:space="preserve">\r\nlines</t></r>',
];

const ROWS = [
  [..."ABCDEFGH"].map((letter, at) => `<c r="${letter}1" t="s"><v>${at}</v></c>`).join(""),
  `<c r="A2"><v>1</v></c><c r="B2" t="s"><v>8</v></c><c r="C2" s="3" t="s"><v>9</v></c><c r="D2" s="1"><v>45657</v></c><c r="E2" s="2"><v>45657.520833333336</v></c>
    <c r="F2" s="4"><v>1.1000000000000001</v></c><c r="G2"><f t="shared" ref="G2:G3" si="0">F2*2</f><v>2.2000000000000002</v></c><c r="H2" t="b"><v>1</v></c>`,
  `<c r="A3"><v>2</v></c><c r="B3" t="s"><v>10</v></c><c r="C3" s="3"/><c r="D3" s="1"><v>32932</v></c>
    <c r="F3" s="4"><v>-12.5</v></c><c r="G3"><f t="shared" si="0"/><v>-25</v></c><c r="H3" t="b"><v>0</v></c>`,
];

function relationships(targets: Record<string, string>): string {
  const entries = Object.entries(targets).map(([type, target], at) => `<Relationship Id="rId${at + 1}" Type="${SCHEMAS}/officeDocument/2006/relationships/${type}" Target="${target}"/>`);
  return `<Relationships xmlns="${SCHEMAS}/package/2006/relationships">${entries.join("")}</Relationships>`;
}

const override = (part: string, type: string): string => `<Override PartName="/xl/${part}.xml" ContentType="application/vnd.openxmlformats-officedocument.spreadsheetml.${type}+xml"/>`;

const PARTS = {
  "[Content_Types].xml": `<Types xmlns="${SCHEMAS}/package/2006/content-types"><Default Extension="rels" ContentType="application/vnd.openxmlformats-package.relationships+xml"/>
    ${override("workbook", "sheet.main")}${override("worksheets/sheet1", "worksheet")}${override("styles", "styles")}${override("sharedStrings", "sharedStrings")}</Types>`,
  "_rels/.rels": relationships({ officeDocument: "xl/workbook.xml" }),
  "xl/workbook.xml": `<workbook ${MAIN} xmlns:r="${SCHEMAS}/officeDocument/2006/relationships"><fileVersion appName="xl" lastEdited="7"/><workbookPr defaultThemeVersion="166925"/>
    <sheets><sheet name="Tabelle1" sheetId="1" r:id="rId1"/></sheets><calcPr calcId="191029"/></workbook>`,
  "xl/_rels/workbook.xml.rels": relationships({ worksheet: "worksheets/sheet1.xml", styles: "styles.xml", sharedStrings: "sharedStrings.xml" }),
  "xl/worksheets/sheet1.xml": `<worksheet ${MAIN} ${EXTENSIONS}><dimension ref="A1:H4"/><sheetFormatPr defaultRowHeight="15" x14ac:dyDescent="0.25"/><sheetData>
    ${[...ROWS, '<c r="D4" s="1"/>'].map((cells, at) => `<row r="${at + 1}" spans="1:8" x14ac:dyDescent="0.25">${cells}</row>`).join("")}</sheetData></worksheet>`,
  "xl/styles.xml": `<styleSheet ${MAIN}><numFmts count="1"><numFmt numFmtId="164" formatCode="#,##0.00\\ &quot;€&quot;"/></numFmts>
    <cellStyleXfs count="1"><xf numFmtId="0"/></cellStyleXfs><cellXfs count="5">${[0, 14, 22, 49, 164].map((id) => `<xf numFmtId="${id}" xfId="0" applyNumberFormat="1"/>`).join("")}</cellXfs></styleSheet>`,
  "xl/sharedStrings.xml": `<sst ${MAIN} count="${STRINGS.length}" uniqueCount="${STRINGS.length}">${STRINGS.map((text) => `<si>${text}</si>`).join("")}</sst>`,
};

/** Writes numbers with their widths in bytes, the lowest byte first. */
function fields(...values: [value: number, width: number][]): Buffer {
  return Buffer.from(values.flatMap(([value, width]) => Array.from({ length: width }, (_, at) => Math.floor(value / 256 ** at) % 256)));
}

export function excelWorkbook(): Buffer {
  let [entries, directory] = [Buffer.alloc(0), Buffer.alloc(0)];
  for (const [name, xml] of Object.entries(PARTS)) {
    const content = Buffer.from(HEAD + xml);
    const packed = deflateRawSync(content);
    // Version 2.0, Excel's flags, deflate, and 1 January 1980.
    const common = fields([20, 2], [6, 2], [8, 2], [0, 2], [0x21, 2], [crc32(content), 4], [packed.length, 4], [content.length, 4], [name.length, 2], [0, 2]);
    directory = Buffer.concat([directory, fields([0x02014b50, 4], [45, 2]), common, fields([0, 10], [entries.length, 4]), Buffer.from(name)]);
    entries = Buffer.concat([entries, fields([0x04034b50, 4]), common, Buffer.from(name), packed]);
  }

  const count = Object.keys(PARTS).length;
  return Buffer.concat([entries, directory, fields([0x06054b50, 4], [0, 4], [count, 2], [count, 2], [directory.length, 4], [entries.length, 4], [0, 2])]);
}
