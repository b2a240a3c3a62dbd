/* The Internet checksum of IP, ICMP, TCP and UDP (RFC 1071). The sum works in either byte order, so all words stay in
 * that of the network. */
#pragma once

#include "base/base.h"

/* Adds 16-bit words in one's complement. */
static inline uint16_t checksum_add(uint32_t sum, const void *data, size_t size) {
    for (size_t at = 0; at < size; at += 2) {
        uint16_t word = 0;
        memcpy(&word, (const uint8_t *)data + at, size - at < 2 ? 1 : 2);
        sum += word;
    }
    while (sum >> 16) sum = (sum & UINT16_MAX) + (sum >> 16);
    return (uint16_t)sum;
}

/* Computes the checksum at the offset `at` of the data. `sum` is that of any other words which it covers. */
static inline void checksum_renew(uint8_t *data, size_t size, size_t at, uint32_t sum) {
    memset(data + at, 0, sizeof(uint16_t));
    uint16_t checksum = (uint16_t)~checksum_add(sum, data, size);
    memcpy(data + at, &checksum, sizeof checksum);
}

/* Updates a checksum after some words have changed (RFC 1624). A packet that a fault has damaged stays invalid. */
static inline void checksum_adjust(uint8_t *field, bool is_udp, const void *before, const void *after, size_t size) {
    uint16_t checksum;
    memcpy(&checksum, field, sizeof checksum);
    if (is_udp && !checksum) return; /* it was sent without one */
    uint32_t without_old = (uint32_t)(uint16_t)~checksum + (uint16_t)~checksum_add(0, before, size);
    checksum = (uint16_t)~checksum_add(without_old, after, size);
    if (is_udp && !checksum) checksum = UINT16_MAX;
    memcpy(field, &checksum, sizeof checksum);
}
