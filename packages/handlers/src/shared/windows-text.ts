/**
 * Converts text that starts with a byte order mark, as PowerShell and Notepad write it, to plain
 * UTF-8. Returns anything else unchanged.
 */
export function withoutByteOrderMark(content: Uint8Array): Buffer {
  const bytes = Buffer.from(content);
  const start = bytes.toString('hex', 0, 3);
  if (start.startsWith('fffe') && bytes.length % 2 === 0)
    return Buffer.from(bytes.toString('utf16le', 2));
  return start === 'efbbbf' ? bytes.subarray(3) : bytes;
}
