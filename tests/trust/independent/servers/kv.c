/* The state machine: a hash table from keys to values. A command is a client's request line, as in client.c. */
#include "store.h"

#include <stdlib.h>

enum { BUCKETS = 1024 };

typedef struct Item {
    struct Item *next;
    Buffer key, value;
    uint64_t hash;
} Item;

static Item *buckets[BUCKETS];
static uint64_t total_hash; /* the sum of the items' hashes */

static Item **place_of(Slice key) {
    Item **place = &buckets[crc32(key.data, key.size) % BUCKETS];
    while (*place && !same(view(&(*place)->key), key)) place = &(*place)->next;
    return place;
}

static void remove_item(Item **place) {
    Item *item = *place;
    if (!item) return;
    *place = item->next;
    total_hash -= item->hash;
    release(&item->key);
    release(&item->value);
    free(item);
}

static void store_value(Slice key, Slice value, bool append) {
    Item **place = place_of(key);
    if (!*place) {
        *place = reallocate(NULL, sizeof **place);
        **place = (Item){0};
        put(&(*place)->key, key.data, key.size);
    }
    Item *item = *place;
    if (!append) item->value.size = 0;
    put(&item->value, value.data, value.size);
    total_hash -= item->hash;
    item->hash = (crc32(key.data, key.size) + UINT64_C(1)) * (crc32(item->value.data, item->value.size) + UINT64_C(1));
    total_hash += item->hash;
}

const Buffer *kv_get(Slice key) {
    const Item *item = *place_of(key);
    return item ? &item->value : NULL;
}

bool kv_apply(Slice command) {
    Slice verb = take_field(&command), key = take_field(&command);
    if (is_word(verb, "CAS")) {
        const Buffer *value = kv_get(key);
        if (!same(take_field(&command), value ? view(value) : (Slice){0})) return false;
    }
    if (is_word(verb, "DELETE"))
        remove_item(place_of(key));
    else
        store_value(key, command, is_word(verb, "APPEND"));
    return true;
}

void kv_clear(void) {
    for (size_t i = 0; i < BUCKETS; i++)
        while (buckets[i]) remove_item(&buckets[i]);
}

void kv_save(Buffer *image) {
    for (size_t i = 0; i < BUCKETS; i++) {
        for (const Item *item = buckets[i]; item; item = item->next) {
            put_slice(image, view(&item->key));
            put_slice(image, view(&item->value));
        }
    }
}

void kv_load(Slice image) {
    while (image.size > 0) {
        Slice key = take_slice(&image);
        store_value(key, take_slice(&image), false);
    }
}

uint64_t kv_hash(void) {
    return total_hash;
}
