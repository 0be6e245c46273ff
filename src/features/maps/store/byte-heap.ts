/** Page sizes double from FIRST_PAGE_BYTES up to PAGE_BYTES. They start small, because most stores are small. */
const FIRST_PAGE_BYTES = 512;
const PAGE_BYTES = 1 << 20;
/** Block sizes are multiples of this. */
const STEP = 16;
/** Up to this size, each multiple of STEP is a size class. Above it, there are four size classes per doubling. */
const FINE_BYTES = 256;
/** A string that is larger than this gets its own page. */
const SHARED_MAX = 1 << 16;

/**
 * Stores the byte strings of a map store in large pages, so that a million small strings do not need a million objects.
 * Block sizes are rounded up to a size class, by at most a quarter, and a freed block is reused within its class. Pages
 * are never freed.
 */
export class ByteHeap {
  readonly #pages: (Uint8Array | undefined)[] = [];
  /** The buffers of the pages. Asking a page for its buffer, as subarray() does, costs more than making a view. */
  readonly #buffers: (ArrayBufferLike | undefined)[] = [];
  readonly #freePages: number[] = [];
  /** Free blocks by class, as page * PAGE_BYTES + offset. */
  readonly #free: number[][] = [];
  #openPage = -1;
  #openBytes = 0;
  #top = 0;
  /** The result of the last allocate(). */
  page = 0;
  at = 0;

  /** Allocates a block of `length` bytes, and returns its location in the fields `page` and `at`. */
  allocate(length: number): void {
    if (length > SHARED_MAX) {
      this.page = this.#newPage(new Uint8Array(length));
      this.at = 0;
      return;
    }
    const size = blockBytes(length);
    const block = this.#free[classOf(size)]?.pop();
    if (block !== undefined) {
      this.page = Math.floor(block / PAGE_BYTES);
      this.at = block % PAGE_BYTES;
      return;
    }
    if (this.#top + size > this.#openBytes) {
      this.#openBytes = Math.min(PAGE_BYTES, Math.max(FIRST_PAGE_BYTES, 2 * this.#openBytes, size));
      this.#openPage = this.#newPage(new Uint8Array(this.#openBytes));
      this.#top = 0;
    }
    this.page = this.#openPage;
    this.at = this.#top;
    this.#top += size;
  }

  /** Frees a block of this length. */
  free(page: number, at: number, length: number): void {
    if (length > SHARED_MAX) {
      this.#pages[page] = undefined;
      this.#buffers[page] = undefined;
      this.#freePages.push(page);
      return;
    }
    const number = classOf(blockBytes(length));
    let list = this.#free[number];
    if (list === undefined) {
      list = [];
      this.#free[number] = list;
    }
    list.push(page * PAGE_BYTES + at);
  }

  /** The bytes of a page. */
  bytes(page: number): Uint8Array {
    return this.#pages[page] as Uint8Array;
  }

  view(page: number, at: number, length: number): Uint8Array {
    return new Uint8Array(this.#buffers[page] as ArrayBufferLike, at, length);
  }

  #newPage(bytes: Uint8Array): number {
    const page = this.#freePages.pop() ?? this.#pages.length;
    this.#pages[page] = bytes;
    this.#buffers[page] = bytes.buffer;
    return page;
  }
}

/** Bytes that a string of this length takes. */
export function blockBytes(length: number): number {
  if (length <= FINE_BYTES) return Math.max(STEP, Math.ceil(length / STEP) * STEP);
  const step = 2 ** (Math.floor(Math.log2(length - 1)) - 2);
  return Math.ceil(length / step) * step;
}

function classOf(size: number): number {
  if (size <= FINE_BYTES) return size / STEP;
  const power = Math.floor(Math.log2(size - 1));
  return FINE_BYTES / STEP + 4 * (power - 8) + Math.ceil(size / 2 ** (power - 2)) - 4;
}
