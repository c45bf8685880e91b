// Joins a topic and prints its messages, also through a drain and after a broken connection.
//
//     java Room TOPIC NAME
//
// docs/other-languages.md has the commands that build it, and the variables that it reads.
// Only the main thread uses the session. gRPC's threads put frames into a queue.

import static java.util.concurrent.TimeUnit.SECONDS;

import com.google.protobuf.Duration;
import io.grpc.*;
import io.grpc.stub.MetadataUtils;
import io.grpc.stub.StreamObserver;
import io.waxwing.v1.*;
import java.io.File;
import java.io.IOException;
import java.util.*;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;

public final class Room {
  private static final long SUBSCRIBE = 1, TRACK = 2, PING = 3; // ids of requests

  private final String topic;
  private final String name;
  private final List<String> configured =
      List.of(variable("WAXWING_NODES", "127.0.0.1:7400").split(","));
  private List<String> endpoints = List.of();
  // The linger keeps the presence for the 10 seconds that it takes to notice a frozen node.
  private final Hello.Builder hello =
      Hello.newBuilder().setClient("java-example").setLinger(Duration.newBuilder().setSeconds(30));
  private final Map<String, String> lastIdByOrigin = new HashMap<>();
  private Stream stream;

  private Room(String topic, String name) {
    this.topic = topic;
    this.name = name;
  }

  public static void main(String[] arguments) throws IOException {
    if (arguments.length != 2) {
      System.err.println("usage: Room TOPIC NAME");
      System.exit(2);
    }
    Room room = new Room(arguments[0], arguments[1]);
    Thread main = Thread.currentThread();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> stop(main)));
    try {
      room.run();
    } catch (InterruptedException stopped) {
      room.leave();
    }
  }

  private void run() throws IOException, InterruptedException {
    while (true) {
      while (stream == null) stream = connect(false);
      try {
        Event event = stream.next();
        if (event.hasGoAway()) move(event.getGoAway());
        else handle(event);
      } catch (Ended ended) {
        System.out.println("gap: the connection broke: " + ended.getMessage());
        stream.close();
        stream = connect(false);
      }
    }
  }

  /** Moves to another node. Stays on the old stream if no node accepts the session. */
  private void move(GoAway goAway) throws IOException, InterruptedException {
    endpoints = goAway.getEndpointsList();
    Stream next = null;
    for (int round = 0; next == null && round < 5; round++) next = connect(true);
    if (next == null) return;
    Stream old = stream;
    stream = next;
    old.bye(true);
    try {
      while (true) handle(old.next()); // its messages precede those of the new stream
    } catch (Ended ended) {
      if (!ended.status.isOk()) System.out.println("gap: the move broke: " + ended.getMessage());
    } finally {
      old.close();
    }
  }

  private void handle(Event event) {
    if (event.hasEndpoints()) endpoints = event.getEndpoints().getAddressesList();
    if (event.hasGap()) System.out.println("gap: " + event.getGap().getReason());
    for (Message message : event.getBatch().getMessagesList()) {
      String origin = event.getBatch().getOrigin(); // with several topics, add the topic
      String id = message.getId();
      String last = lastIdByOrigin.getOrDefault(origin, "");
      if (id.regionMatches(0, last, 0, 13) && id.compareTo(last) <= 0) continue; // a duplicate
      lastIdByOrigin.put(origin, id);
      System.out.println("message: " + message.getPayload().toStringUtf8());
    }
  }

  /** Tries each address once. Returns null after a short pause if all fail. */
  private Stream connect(boolean overlap) throws IOException, InterruptedException {
    Set<String> addresses = new LinkedHashSet<>(endpoints);
    addresses.addAll(configured);
    if (stream != null && addresses.remove(stream.address)) addresses.add(stream.address); // last
    for (String address : addresses) {
      Stream candidate = new Stream(address);
      try {
        System.out.println("joined on " + join(candidate, overlap));
        return candidate;
      } catch (Ended ended) {
        candidate.close();
        Status.Code code = ended.status.getCode();
        if (code == Status.Code.UNAUTHENTICATED || code == Status.Code.PERMISSION_DENIED) {
          throw new IOException(ended.getMessage());
        }
        System.err.println(address + ": " + ended.getMessage());
      }
    }
    Thread.sleep(200 + new Random().nextInt(300));
    return null;
  }

  /** Starts or resumes the session, subscribes and tracks. Returns the node's name. */
  private String join(Stream to, boolean overlap) throws Ended, IOException, InterruptedException {
    to.send(Request.newBuilder().setHello(hello.setOverlap(overlap)));
    Welcome welcome = to.next().getWelcome();
    hello.setResumeToken(welcome.getResumeToken()).setEpoch(welcome.getEpoch());
    endpoints = welcome.getEndpointsList();

    var subscribe = SubscribeRequest.newBuilder().addTopics(topic);
    var track = TrackRequest.newBuilder().setTopic(topic).setKey(name);
    to.send(Request.newBuilder().setId(SUBSCRIBE).setSubscribe(subscribe));
    to.send(Request.newBuilder().setId(TRACK).setTrack(track));
    for (long id : List.of(SUBSCRIBE, TRACK)) {
      Reply reply = to.reply(id);
      if (reply.hasError()) throw new IOException(reply.getError().getMessage());
      for (TopicResult result : reply.getTopicsList()) {
        if (result.hasError()) throw new IOException(result.getError().getMessage());
      }
    }
    return welcome.getNode();
  }

  /** Ends the session, so that the presence leaves at once. */
  private void leave() {
    if (stream == null) return;
    stream.bye(false);
    try {
      while (true) stream.next();
    } catch (Ended | InterruptedException ended) {
      stream.close();
    }
  }

  private static void stop(Thread main) {
    main.interrupt();
    try {
      main.join(2000);
    } catch (InterruptedException ignored) {
      // The process ends anyway.
    }
  }

  private static String variable(String name, String otherwise) {
    return System.getenv().getOrDefault(name, otherwise);
  }

  private static ManagedChannel channel(String address) throws IOException {
    String ca = variable("WAXWING_CA", "");
    ChannelCredentials credentials = ca.isEmpty()
        ? InsecureChannelCredentials.create()
        : TlsChannelCredentials.newBuilder().trustManager(new File(ca)).build();
    Metadata headers = new Metadata();
    String key = variable("WAXWING_KEY", "");
    var authorization = Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);
    if (!key.isEmpty()) headers.put(authorization, "Bearer " + key);
    return Grpc.newChannelBuilder(address, credentials)
        .overrideAuthority(variable("SERVER_NAME", address))
        .intercept(MetadataUtils.newAttachHeadersInterceptor(headers))
        .keepAliveTime(10, SECONDS)
        .keepAliveTimeout(5, SECONDS)
        .build();
  }

  /** The end of a stream, with its status. */
  private static final class Ended extends Exception {
    final Status status;

    Ended(Status status) {
      super(status.getCode() + ": " + status.getDescription()
          + (status.getCause() == null ? "" : ": " + status.getCause()));
      this.status = status;
    }
  }

  /** One call of Session.Open, on a connection of its own. */
  private static final class Stream implements StreamObserver<ServerFrame> {
    final String address;
    private final ManagedChannel channel;
    private final StreamObserver<ClientFrame> requests;
    // Holds frames, and then one Status. A full queue slows the node down.
    private final BlockingQueue<Object> received = new ArrayBlockingQueue<>(64);
    private final Deque<Event> events = new ArrayDeque<>();
    private boolean isHalfClosed;
    private volatile boolean isClosed;

    Stream(String address) throws IOException {
      this.address = address;
      channel = channel(address);
      requests = SessionGrpc.newStub(channel).open(this);
    }

    void send(Request.Builder request) {
      if (!isHalfClosed) requests.onNext(ClientFrame.newBuilder().addRequests(request).build());
    }

    void bye(boolean keepSession) {
      send(Request.newBuilder().setBye(Bye.newBuilder().setKeepSession(keepSession)));
      requests.onCompleted();
      isHalfClosed = true;
    }

    void close() {
      isClosed = true;
      channel.shutdownNow();
      received.clear(); // frees a thread that waits in put
    }

    Event next() throws Ended, InterruptedException {
      while (events.isEmpty()) readFrame();
      return events.remove();
    }

    /** Waits for a reply. Keeps all events for next(). */
    Reply reply(long id) throws Ended, InterruptedException {
      while (true) {
        for (Event event : events) if (event.getReply().getId() == id) return event.getReply();
        readFrame();
      }
    }

    private void readFrame() throws Ended, InterruptedException {
      Object item = received.poll(5, SECONDS);
      if (item == null) { // a proxy answers the pings of HTTP/2, but only a node answers this
        var unused = WatchRequest.newBuilder().setTopic("ping");
        send(Request.newBuilder().setId(PING).setUnwatch(unused));
        item = received.poll(5, SECONDS);
      }
      if (item == null) item = Status.UNAVAILABLE.withDescription("no frame for 10 seconds");
      if (item instanceof Status) throw new Ended((Status) item);
      events.addAll(((ServerFrame) item).getEventsList());
    }

    @Override public void onNext(ServerFrame frame) { put(frame); }
    @Override public void onError(Throwable error) { put(Status.fromThrowable(error)); }
    @Override public void onCompleted() { put(Status.OK.withDescription("the node ended it")); }

    private void put(Object item) {
      try {
        if (!isClosed) received.put(item);
      } catch (InterruptedException interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }
}
