/* Binary search with the comparison written in place. */
#pragma once

/* Declares `index` as the first number below `to`, starting at `from`, for which the expression `is_before` is false,
 * or as `to` if there is none. The expression uses `index`, and must be true only for a prefix of the range. */
#define BISECT(type, index, from, to, is_before)                                                                       \
    type index = (from);                                                                                               \
    for (type low_ = index, high_ = (to); (index = low_ + (high_ - low_) / 2) < high_;)                                \
        if (is_before)                                                                                                 \
            low_ = index + 1;                                                                                          \
        else                                                                                                           \
            high_ = index
