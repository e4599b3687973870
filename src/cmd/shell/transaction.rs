//! Parses and checks `if COMPARE [and …] then OPERATION [; …] [else OPERATION [; …]]`.

use quorate_client::gotext::quote;
use quorate_command_line::Personality;
use quorate_proto::etcdserverpb::{Compare, RequestOp, TxnRequest, request_op::Request};

use super::{error::invalid, lexer::Token, scope::Scope};
use crate::cmd::{
    catalog::{Cli, Verb},
    support::{
        args::{global, ignored},
        error::CliError,
    },
    txn::script,
};

const EXAMPLE: &str = "Example: if mod(k) = 3 then put k new else get k";

/// Parses the tokens after `if`.
pub(crate) fn parse(scope: &mut Scope, tokens: &[Token<'_>]) -> Result<TxnRequest, CliError> {
    let [condition, branches] = split(tokens, "then")[..] else {
        return Err(invalid("a transaction needs exactly one \"then\"").hint(EXAMPLE));
    };
    let compare = split(condition, "and")
        .into_iter()
        .map(|tokens| compare(scope, tokens))
        .collect::<Result<_, _>>()?;
    let (success, failure) = match split(branches, "else")[..] {
        [success] => (branch(scope, success)?, Vec::new()),
        [success, failure] => (branch(scope, success)?, branch(scope, failure)?),
        _ => return Err(invalid("a transaction can have only one \"else\"").hint(EXAMPLE)),
    };
    Ok(TxnRequest {
        compare,
        success,
        failure,
    })
}

fn split<'a, 't>(tokens: &'a [Token<'t>], keyword: &str) -> Vec<&'a [Token<'t>]> {
    tokens.split(|token| token.text == keyword).collect()
}

/// Parses a comparison of the form `target(key) operator value`.
fn compare(scope: &Scope, tokens: &[Token<'_>]) -> Result<Compare, CliError> {
    let [
        target,
        Token { text: "(", .. },
        key,
        Token { text: ")", .. },
        operator,
        value,
    ] = tokens
    else {
        let text: Vec<&str> = tokens.iter().map(|token| token.text).collect();
        return Err(invalid(format!("malformed comparison: {}", text.join(" "))).hint(EXAMPLE));
    };
    let key = quote(&scope.key_of(key)?);
    let value = quote(&scope.word(value)?);
    script::compare(
        format!("{}({key}) {} {value}", target.text, operator.text),
        Personality::Quorate,
    )
}

/// Parses the operations after `then` or `else`. Like the server, it refuses two writes of a key.
fn branch(scope: &mut Scope, tokens: &[Token<'_>]) -> Result<Vec<RequestOp>, CliError> {
    let operations = split(tokens, ";")
        .into_iter()
        .filter(|tokens| !tokens.is_empty());
    let requests = operations
        .map(|tokens| operation(scope, tokens))
        .collect::<Result<Vec<_>, _>>()?;
    if requests.is_empty() {
        return Err(invalid("an operation must follow \"then\" and \"else\"").hint(EXAMPLE));
    }
    for request in &requests {
        let Request::RequestPut(put) = request else {
            continue;
        };
        let writers = requests.iter().filter(|other| writes(other, &put.key));
        if writers.count() > 1 {
            return Err(invalid(format!(
                "{} is written twice in one branch",
                quote(&put.key)
            )));
        }
    }
    Ok(requests
        .into_iter()
        .map(|request| RequestOp {
            request: Some(request),
        })
        .collect())
}

fn operation(scope: &mut Scope, tokens: &[Token<'_>]) -> Result<Request, CliError> {
    let line = scope.command(tokens)?;
    // A forgotten semicolon would otherwise drop the next operation.
    if line.args.len() > 2 {
        return Err(invalid(format!(
            "too many arguments for {}; separate operations by ;",
            tokens[0].text
        )));
    }
    if line.help.is_some() || !global::flags_of(&line).is_empty() {
        return Err(invalid(
            "an operation in a transaction takes no global options",
        ));
    }
    ignored::check_operation(Personality::Quorate, &scope.commands, &line)?;
    Ok(match line.fill::<Cli>(&mut scope.commands)?.verb {
        Verb::Put(args) => Request::RequestPut(args.request(|| Ok(Vec::new()))?),
        Verb::Get(args) => Request::RequestRange(args.request()?),
        Verb::Del(args) => Request::RequestDeleteRange(args.request()?),
        _ => {
            return Err(invalid(format!(
                "a transaction can run put, get and del, but not {}",
                tokens[0].text
            )));
        }
    })
}

/// Whether a request puts or deletes the key.
fn writes(request: &Request, key: &[u8]) -> bool {
    match request {
        Request::RequestPut(put) => put.key == key,
        Request::RequestDeleteRange(del) => match &del.range_end[..] {
            [] => del.key == key,
            [0] => del.key[..] <= *key,
            end => del.key[..] <= *key && key < end,
        },
        _ => false,
    }
}
