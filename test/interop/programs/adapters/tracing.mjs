// An actor on another member calls a shard. Prints each span of the real OpenTelemetry SDK with its parent.
import { context, propagation, trace } from '@opentelemetry/api';
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node';
import { Cluster } from 'hearsay';
import { actors } from 'hearsay/actors';
import { traceCalls } from './otel.js';

const exporter = new InMemorySpanExporter();
new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();
const tracer = trace.getTracer('test');
const options = { bind: '127.0.0.1:0', profile: 'lan' };
const a = await Cluster.start({ name: 'a', ...options });
const b = await Cluster.start({ name: 'b', seeds: [a.self.address], ...options });
for (const cluster of [a, b]) traceCalls(cluster);

a.singleton('stock', { gain() {}, answer: () => tracer.startSpan('query').end() });
actors(b, 'carts', { init: () => ({}), methods: { add: async () => void (await b.singleton('stock').ask()) } });
const carts = actors(a, 'carts');
await Promise.all([carts.shards.settled(), b.singleton('stock').settled()]);
// Both calls share the mailbox of one key, and each must stay in its own trace.
const request = (name) =>
  tracer.startActiveSpan(name, (span) =>
    carts
      .get('k')
      .add()
      .then(() => span.end()),
  );
// W3C allows baggage of 8,192 bytes, which does not fit beside the other headers.
const baggage = propagation.createBaggage({ a: { value: 'x'.repeat(4088) }, b: { value: 'x'.repeat(4087) } });
const withBaggage = (run) => context.with(propagation.setBaggage(context.active(), baggage), run);
await Promise.all([request('first'), withBaggage(() => request('second'))]);
await Promise.all([a.stop(), b.stop()]);

const spans = new Map(exporter.getFinishedSpans().map((span) => [span.spanContext().spanId, span]));
const pathOf = (span) => (span ? [...pathOf(spans.get(span.parentSpanContext?.spanId)), span.name] : []);
for (const span of spans.values()) if (span.name === 'query') console.log(pathOf(span).join(' > '));
