// Python for the workers. The page loads and unpacks its files once, and each worker starts from them.
//
// playground/build.py makes these files: Pyodide, and library.zip with the standard library, raftpi and
// the packages that raftpi needs. With a snapshot, Python does not start anew: it goes on from a memory
// in which raftpi is already imported.
import { loadPyodide } from './python/pyodide.mjs';

/** What `load` has loaded, as it arrived: URL and parts of each file. */
const arrived = new Map();

/**
 * Free a buffer now: the garbage collector comes only some seconds after the start, which needs most memory.
 * Nobody receives it. With `buffer.transfer(0)`, Chromium keeps the memory.
 */
export function free(buffer) {
  if (!buffer?.byteLength) return;
  const { port1, port2 } = new MessageChannel();
  port1.postMessage(null, [buffer]);
  port1.close();
  port2.close();
}

const urlOf = (name) => new URL(`python/${name}`, import.meta.url);

async function fetchFile(name) {
  const response = await fetch(urlOf(name));
  if (!response.ok) throw new Error(`${name}: ${response.status} ${response.statusText}`);
  return response;
}

/** Return a buffer with one file of the folder python/. Simple web servers do not compress, so it is compressed itself. */
async function load(name, sizeBytes, onBytes) {
  const response = await fetchFile(`${name}.bin`);
  onBytes(0, Number(response.headers.get('Content-Length')));
  const chunks = [];
  arrived.set(urlOf(`${name}.bin`), chunks);
  const count = new TransformStream({
    transform(chunk, controller) {
      chunks.push(chunk);
      onBytes(chunk.length, 0);
      controller.enqueue(chunk);
    },
  });
  const content = new Uint8Array(sizeBytes);
  let filledBytes = 0;
  await response.body.pipeThrough(count).pipeThrough(new DecompressionStream('gzip')).pipeTo(new WritableStream({
    write(chunk) {
      content.set(chunk, filledBytes);
      filledBytes += chunk.length;
      if (chunk.length === chunk.buffer.byteLength) free(chunk.buffer); // else other parts may share it
    },
  }));
  return content.buffer;
}

/** Move the loaded files to `cache`, so that they need not be loaded again. */
export async function keepIn(cache) {
  for (const [url, chunks] of arrived) {
    await cache.put(url, new Response(new Blob(chunks)));
    for (const { buffer } of chunks) free(buffer);
  }
  arrived.clear();
}

const toUrl = (type) => (buffer) => URL.createObjectURL(new Blob([buffer], { type }));

/**
 * Load Python, in the page. Return what `startPython` needs; it can be sent to a worker.
 * `onBytes(arrived, announced)` is called with the bytes of each part, and with the length of each file.
 */
export async function loadPython(onBytes = () => {}) {
  const [sizes, lock] = await Promise.all(['sizes.json', 'pyodide-lock.json'].map(async (name) => (await fetchFile(name)).json()));
  const loadAs = async (name, convert) => {
    const buffer = await load(name, sizes[name], onBytes);
    const result = await convert(buffer);
    free(buffer);
    return result;
  };
  const [script, wasm, library, snapshot] = await Promise.all([
    loadAs('pyodide.asm.mjs', toUrl('text/javascript')),
    loadAs('pyodide.asm.wasm', WebAssembly.compile),
    loadAs('library.zip', toUrl('application/zip')),
    load('snapshot', sizes.snapshot, onBytes).catch(() => null),
  ]);
  return { script, wasm, library, snapshot, lock };
}

/** Start Python, in a worker. Return the object that `loadPyodide` returns. raftpi can be imported. */
export async function startPython({ script, wasm, library, snapshot, lock }) {
  // Pyodide would load and compile this file again in each worker. Its request gets an empty answer.
  WebAssembly.instantiateStreaming = async (_, imports) => ({
    module: wasm, instance: await WebAssembly.instantiate(wasm, imports),
  });
  const { default: createPyodideModule } = await import(script);
  const options = { indexURL: 'data:,', stdLibURL: library, lockFileContents: lock, createPyodideModule };
  try {
    return await loadPyodide({
      ...options,
      _loadSnapshot: snapshot,
      async createPyodideModule(settings) {
        const module = await createPyodideModule(settings);
        module.growMemory(snapshot.byteLength); // Pyodide expects that the snapshot fits
        return module;
      },
    });
  } catch (error) {
    console.warn('Python starts without the snapshot:', error);
    return loadPyodide(options);
  }
}
