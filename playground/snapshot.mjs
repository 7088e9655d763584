// Write a snapshot of Python's memory in which the page's modules are already imported.
//
//   node snapshot.mjs PYODIDE LIBRARY SNAPSHOT MODULE...
//
// PYODIDE is a folder, the others are files. This uses private options of Pyodide.
import { writeFileSync } from 'node:fs';

const [pyodide, library, snapshot, ...modules] = process.argv.slice(2);
const { loadPyodide } = await import(`${pyodide}/pyodide.mjs`);
const python = await loadPyodide({ indexURL: pyodide, stdLibURL: library, _makeSnapshot: true });
python.runPython(`import ${modules.join(', ')}\nimport gc; gc.collect()`);
// Freed memory still has its old content. Zeros make the download smaller.
const { _calloc: calloc, _free: free, HEAPU8: { length: memoryBytes } } = python._module;
const blocks = [];
do blocks.push(calloc(1, 64)); while (blocks.at(-1) < memoryBytes - 65536);
for (const block of blocks) free(block);
writeFileSync(snapshot, python.makeMemorySnapshot());
process.exit();
