// Runs tests, and counts them.
export class Tests {
  passed = 0;
  failed = 0;
  skipped = 0;

  async run(name, test, seconds = 60) {
    let timer;
    const timeout = new Promise((_, reject) => {
      timer = setTimeout(() => reject(new Error(`not finished after ${seconds} s`)), seconds * 1000);
    });
    try {
      await Promise.race([test(), timeout]);
      this.passed += 1;
      console.log(`${name}: passed`);
    } catch (error) {
      this.failed += 1;
      console.log(`${name}: FAILED\n    ${String(error?.stack ?? error).replaceAll("\n", "\n    ")}`);
    } finally {
      clearTimeout(timer);
    }
  }

  skip(name, reason) {
    this.skipped += 1;
    console.log(`${name}: not run (${reason})`);
  }
}
