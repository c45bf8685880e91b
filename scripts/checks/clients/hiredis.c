/* Tests unmodified hiredis. It subscribes on one node and publishes on the other.
 *
 *     cc -o hiredis hiredis.c -lhiredis
 *     hiredis --smoke HOST:PORT HOST:PORT
 *
 * The exit code is 0 if all messages arrive once and in order. */
#include <hiredis/hiredis.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PIPELINED 5000

static void fail(const char *what, const char *detail) {
    fprintf(stderr, "%s: %s\n", what, detail);
    exit(1);
}

static redisContext *connect_to(const char *address) {
    char host[256];
    const char *colon = strrchr(address, ':');
    struct timeval patience = {20, 0};
    if (!colon || colon - address >= (long)sizeof host) fail("not HOST:PORT", address);
    snprintf(host, sizeof host, "%.*s", (int)(colon - address), address);
    redisContext *context = redisConnectWithTimeout(host, atoi(colon + 1), patience);
    if (!context || context->err) fail("connect", context ? context->errstr : "out of memory");
    redisSetTimeout(context, patience);
    return context;
}

/* Writes a reply as text: [message room 1]. */
static void print(const redisReply *reply, char *text, size_t size) {
    size_t used = 0;
    switch (reply->type) {
    case REDIS_REPLY_INTEGER:
        snprintf(text, size, "%lld", reply->integer);
        break;
    case REDIS_REPLY_NIL:
        snprintf(text, size, "nil");
        break;
    case REDIS_REPLY_ARRAY:
        for (size_t index = 0; index < reply->elements && used + 1 < size; index++) {
            text[used++] = index ? ' ' : '[';
            print(reply->element[index], text + used, size - used);
            used += strlen(text + used);
        }
        snprintf(text + used, size - used, "]");
        break;
    default:
        snprintf(text, size, "%s", reply->str);
    }
}

static void expect(redisContext *context, const char *expected) {
    redisReply *reply;
    char text[512];
    if (redisGetReply(context, (void **)&reply) != REDIS_OK) fail(expected, context->errstr);
    print(reply, text, sizeof text);
    if (strcmp(text, expected)) {
        fprintf(stderr, "received %s, expected %s\n", text, expected);
        exit(1);
    }
    freeReplyObject(reply);
}

int main(int count, char **arguments) {
    if (count != 4 || strcmp(arguments[1], "--smoke")) fail("usage", "hiredis --smoke HOST:PORT HOST:PORT");
    redisContext *subscriber = connect_to(arguments[2]), *publisher = connect_to(arguments[3]);
    char text[64];

    redisAppendCommand(subscriber, "SUBSCRIBE hiredis");
    redisAppendCommand(subscriber, "PSUBSCRIBE hired*");
    expect(subscriber, "[subscribe hiredis 1]");
    expect(subscriber, "[psubscribe hired* 2]");
    redisAppendCommand(publisher, "PUBLISH hiredis %s", "one");
    expect(publisher, "2");
    expect(subscriber, "[message hiredis one]");
    expect(subscriber, "[pmessage hired* hiredis one]");
    redisAppendCommand(subscriber, "PUNSUBSCRIBE hired*");
    expect(subscriber, "[punsubscribe hired* 1]");

    for (int number = 0; number < PIPELINED; number++) redisAppendCommand(publisher, "PUBLISH hiredis %d", number);
    for (int number = 0; number < PIPELINED; number++) expect(publisher, "1");
    for (int number = 0; number < PIPELINED; number++) {
        snprintf(text, sizeof text, "[message hiredis %d]", number);
        expect(subscriber, text);
    }

    redisAppendCommand(publisher, "MULTI");
    redisAppendCommand(publisher, "PUBLISH hiredis two");
    redisAppendCommand(publisher, "PUBLISH hiredis three");
    redisAppendCommand(publisher, "EXEC");
    expect(publisher, "OK");
    expect(publisher, "QUEUED");
    expect(publisher, "QUEUED");
    expect(publisher, "[1 1]");
    expect(subscriber, "[message hiredis two]");
    expect(subscriber, "[message hiredis three]");

    redisFree(subscriber);
    redisFree(publisher);
    puts("ok");
    return 0;
}
