/** Collects the items of one turn of the event loop, and passes them on together at its end. */
export class EventLoopBatch<Item> {
  readonly #take: (items: readonly Item[]) => void;
  #items: Item[] = [];

  constructor(take: (items: readonly Item[]) => void) {
    this.#take = take;
  }

  add(item: Item): void {
    if (this.#items.push(item) > 1) return;
    setImmediate(() => {
      const items = this.#items;
      this.#items = [];
      this.#take(items);
    });
  }
}
