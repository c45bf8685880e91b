/** A request that failed. The text has the reason and the next step. */
export class WaxwingError extends Error {
  override readonly name = 'WaxwingError';

  /**
   * @param code The name of the error, for programs. Nodes send codes such as `forbidden`. Codes of
   *   this library: `no_node`, `timeout`, `outcome_unknown`, `closed`, `lease_busy` and `invalid`.
   * @param hint What to do, if it is known.
   * @param retryAfter Seconds to wait before the next try, if the node has sent them.
   */
  constructor(
    readonly code: string,
    message: string,
    readonly hint = '',
    readonly retryAfter?: number,
  ) {
    super(hint ? `${message} (${hint})` : message);
  }
}
