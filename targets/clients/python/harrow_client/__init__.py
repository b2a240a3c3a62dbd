"""Client programs and check programs for harrow.

A client program passes one function for each operation to serve(). A check program passes one function to check().
Values are what the module json gives and takes, except that a number with a fraction or an exponent is a Decimal.
parse() and stringify() read and write such values.
"""

from ._check import Operation, Verdict, check
from ._client import Handler, Outcome, Request, fail, ok, retry, serve, unknown
from ._json import parse, stringify

__all__ = ["Handler", "Operation", "Outcome", "Request", "Verdict", "check", "fail", "ok", "retry", "serve", "unknown"]
__all__ += ["parse", "stringify"]
