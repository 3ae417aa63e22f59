//! A tool of an MCP server can fail after its commit, so its error does not allow a second write.

use super::mock::{Mock, Reply, mcp};
use crate::waiting::juggler;
use crate::waiting::overlap::{results, run};
use serde_json::json;

#[test]
fn a_later_attempt_gets_the_recorded_error_unless_the_call_is_safe_to_repeat() {
    let content = json!([{ "type": "text", "text": "no receipt" }]);
    let failed = json!({ "result": { "isError": true, "content": content } });
    let error = |code: i32| json!({ "error": { "code": code, "message": "no receipt" } });
    let cases = [
        (failed.clone(), "", 1),
        (error(-32603), "", 1),
        (error(-32602), "", 2),
        (failed.clone(), "repeats = ['pay']", 2),
        (failed, "reads = ['pay']", 2),
    ];
    for (answer, setting, calls) in cases {
        let case = format!("{answer} {setting}");
        let server = Mock::new(move |request| {
            if request.body["method"] != "tools/call" {
                let tools = json!([{ "name": "pay", "inputSchema": { "type": "object" } }]);
                return mcp(request, &tools, &|_| String::new());
            }
            let mut answer = answer.clone();
            answer["jsonrpc"] = json!("2.0");
            answer["id"] = request.body["id"].clone();
            Reply::json(200, answer)
        });
        let desk = juggler(&[&server.section(""), &server.server("bank"), setting]);
        let steps = json!([["tool", "bank/pay"], ["all"], ["retry-once"]]);
        let read = results(&desk, &run(&desk, &steps).json()).concat();
        assert!(read.contains("no receipt"), "{case}: {read}");
        assert_eq!(server.calls().len(), calls, "{case}");
        if setting.starts_with("repeats") {
            let requests = server.requests();
            let keys = requests
                .iter()
                .filter_map(|request| request.body["params"]["_meta"].get("manes/key"));
            let keys = Vec::from_iter(keys);
            assert_eq!(keys[0], keys[1]);
        }
    }
}
